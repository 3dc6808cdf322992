package version

import "encoding/binary"

// AppendIdentity appends bytes that identify s among all sets of its key, on all nodes: its clock,
// and the dot and tombstone flag of each version. Hash trees hash these bytes. The data is not
// needed, because versions with the same dot have the same data (Merge refuses others). So large
// sets cost no more than small ones.
func (s Siblings) AppendIdentity(b []byte) []byte {
	b = s.Clock.AppendBinary(b)
	b = binary.AppendUvarint(b, uint64(len(s.Versions)))
	w := walkTable(s.Clock)
	for i := range s.Versions {
		v := &s.Versions[i]
		w.seek(v.Dot.Actor)
		b = binary.AppendUvarint(b, uint64(w.index))
		b = binary.AppendUvarint(b, v.Dot.Counter)
		b = append(b, v.flags()&flagTombstone)
	}
	return b
}
