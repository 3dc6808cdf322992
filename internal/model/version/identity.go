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
		b = v.appendIdentity(b, w.index)
	}
	return b
}

// appendIdentity appends the part of one version, whose actor has this index in the clock.
func (v *Version) appendIdentity(b []byte, actor int) []byte {
	b = binary.AppendUvarint(binary.AppendUvarint(b, uint64(actor)), v.Dot.Counter)
	return append(b, v.flags()&flagTombstone)
}
