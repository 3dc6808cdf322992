package badger

import (
	"bytes"
	"encoding/binary"

	"github.com/dgraph-io/badger/v4/pb"
	"google.golang.org/protobuf/proto"

	"github.com/dynamo-kv/dynamo/internal/storage/synced"
)

const (
	// manifestHeader has badger's magic text and the version of its format.
	manifestHeader = "Bdgr\x00\x00\x00\x08"
	// changeHeaderBytes is the size of the length and the checksum before each record.
	changeHeaderBytes = 8
)

// manifest is the valid part of badger's list of tables.
type manifest struct {
	tables map[uint64]bool // by their IDs
	end    int             // offset after the last valid record; 0 if the header is invalid
}

// decodeManifest decodes the records up to the first invalid one. badger's own function returns nothing if a torn record has
// a wrong checksum.
func decodeManifest(b []byte) manifest {
	m := manifest{tables: map[uint64]bool{}}
	rest, valid := bytes.CutPrefix(b, []byte(manifestHeader))
	for valid {
		m.end = len(b) - len(rest)
		rest, valid = m.apply(rest)
	}
	return m
}

// apply applies the first record of b, and returns the others.
func (m *manifest) apply(b []byte) (rest []byte, valid bool) {
	if len(b) < changeHeaderBytes {
		return nil, false
	}
	size, sum, b := binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[4:]), b[changeHeaderBytes:]
	var set pb.ManifestChangeSet
	if uint64(size) > uint64(len(b)) || synced.Checksum(0, b[:size]) != sum || proto.Unmarshal(b[:size], &set) != nil {
		return nil, false
	}
	// Only a new store has an empty record. Later ones are zeroed bytes, which badger would skip.
	if size == 0 && m.end > len(manifestHeader) {
		return nil, false
	}
	for _, change := range set.GetChanges() {
		if change.GetOp() == pb.ManifestChange_CREATE {
			m.tables[change.GetId()] = true
		} else {
			delete(m.tables, change.GetId())
		}
	}
	return b[size:], true
}
