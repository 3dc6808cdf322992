package backup

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// signature begins each backup. It shows if a program has changed the file as if it were text.
const signature = "\x89dynamo backup\r\n\x1a\n"

// The byte after the signature is the version of the format. Programs refuse newer ones.
const (
	formatValues  = 1
	formatTypes   = 2 // adds blocks with sets and maps. Files without them keep formatValues.
	formatGuarded = 3 // adds blocks with guarded keys. Files without them keep an older version.
	formatRows    = 4 // adds blocks with rows. Files without them, and streams, keep an older version.
	// formatGuardedZero adds the keys of kvstore.GuardedZero. Files without them keep an older version, and so do streams from a
	// cluster whose Redis clients do not use that database.
	formatGuardedZero = 5
)

// endMark ends each complete backup, after the size of its last frame.
const endMark = "\x89backup\n"

// tailBytes is the size of what follows the last frame.
const tailBytes = 8 + int64(len(endMark))

// ErrInvalid is wrapped by the errors about the files that a command was given. Nothing was read from the
// cluster, and nothing written to it.
var ErrInvalid = errors.New("invalid files")

// invalidError is an error about a file.
type invalidError struct{ error }

func (e invalidError) Unwrap() error { return e.error }

func (invalidError) Is(target error) bool { return target == ErrInvalid }

// invalid returns err as one that wraps ErrInvalid.
func invalid(err error) error { return invalidError{err} }

// Head says what a backup has.
type Head struct {
	ID         string    `json:"id"`      // random, 32 hexadecimal digits
	Cluster    string    `json:"cluster"` // as in nodestatus.Status
	Partitions int       `json:"partitions"`
	Nodes      int       `json:"nodes"` // of the cluster
	Began      time.Time `json:"began"`
	// Datacentre is the one that was read. It is empty if all nodes share one set of replicas, and in backups of older releases.
	Datacentre string `json:"datacentre,omitempty"`
	// Since is the ID of the backup that this one is based on. It has only what has changed since. Empty:
	// it has everything.
	Since string `json:"since,omitempty"`
	// HighestVersion is the highest version of a guarded key that the cluster could have issued when the backup began. It is
	// 0 if the cluster has had no guarded keys, and in backups of older releases.
	HighestVersion uint64 `json:"highest_version,omitzero,string"`
	// RedisDatabase0 says which keys Redis clients have found in database 0: guarded, ordinary, or a number. It is empty if the
	// nodes have differed, and in backups of older releases.
	RedisDatabase0 string `json:"redis_database_0,omitempty"`
}

// Totals says what a complete backup has.
type Totals struct {
	Ended   time.Time `json:"ended"`
	Keys    uint64    `json:"keys"`             // with values
	Gone    uint64    `json:"gone"`             // that the earlier backups have, and that do not exist any more
	Guarded uint64    `json:"guarded,omitzero"` // guarded keys among Keys
	// GuardedZero counts the keys of kvstore.GuardedZero among Guarded.
	GuardedZero uint64 `json:"guarded_database_0,omitzero"`
	// Partial counts the partitions that were read from too few filled owners, so that they may lack keys or have old values.
	Partial int `json:"partial_partitions,omitzero"`
}

// valid checks what the program relies on.
func (h *Head) valid() error {
	if h.ID == "" || h.Partitions < 1 || h.Partitions > id.MaxPartitions || h.Partitions&(h.Partitions-1) != 0 {
		return errMalformed
	}
	return nil
}

// encodeHead returns the start of a file with a version of the format.
func (c *Codec) encodeHead(h *Head, format byte) []byte {
	return c.appendFrame(append([]byte(signature), format), kindHead, 0, [2][]byte{encode(h)})
}

func encode(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // not possible for these structs
	}
	return b
}

// readHead reads the start of a file, and returns its size. If the file is not a backup, the error says
// what it is.
func (c *Codec) readHead(r io.Reader) (h Head, size int, err error) {
	begin := make([]byte, len(signature)+1)
	n, err := io.ReadFull(r, begin)
	switch {
	case err != nil && !errors.Is(err, io.EOF) && !errors.Is(err, io.ErrUnexpectedEOF):
		return h, 0, err
	case n < len(begin) || !bytes.HasPrefix(begin, []byte(signature)):
		return h, 0, errors.New(describe(begin[:n]))
	case begin[len(signature)] < formatValues || begin[len(signature)] > formatGuardedZero:
		return h, 0, fmt.Errorf("it has format version %d, and this program reads versions up to %d; use a newer program", begin[len(signature)], formatGuardedZero)
	}
	f, err := readChecked(r)
	if err == nil && f.kind != kindHead {
		err = errMalformed
	}
	if err == nil {
		err = c.decodeJSON(&f, &h)
	}
	if err == nil {
		err = h.valid()
	}
	if err != nil {
		return h, 0, fmt.Errorf("its start is damaged: %w", noEOF(err))
	}
	return h, len(begin) + f.size(), nil
}

// noEOF replaces the errors that mean the end of the file, which readers would not understand.
func noEOF(err error) error {
	if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
		return errCut
	}
	return err
}

// errCut means that a file has no end.
var errCut = errors.New("the file ends too early")

// decodeJSON decodes the first section of a frame.
func (c *Codec) decodeJSON(f *frame, into any) error {
	b, err := c.unpack(f.section(0), f.sums[0])
	if err != nil {
		return err
	}
	if err := json.Unmarshal(b, into); err != nil {
		return fmt.Errorf("%w: %w", errMalformed, err)
	}
	return nil
}

// place is the place of a block in a file.
type place struct {
	offset    int64
	partition ring.Partition
	size      uint32
}

// appendEnd appends the last frame of a file and the tail. The index has the partition and the size of
// each block, as varints, in the order of the file.
func (c *Codec) appendEnd(b []byte, t *Totals, places []place) []byte {
	index := make([]byte, 0, 8*len(places))
	for _, p := range places {
		index = binary.AppendUvarint(index, uint64(p.partition))
		index = binary.AppendUvarint(index, uint64(p.size))
	}
	start := len(b)
	b = c.appendFrame(b, kindEnd, 0, [2][]byte{encode(t), index})
	return appendTail(b, len(b)-start)
}

// appendTail appends what follows the last frame, which has so many bytes.
func appendTail(b []byte, endBytes int) []byte {
	return append(binary.LittleEndian.AppendUint64(b, uint64(endBytes)), endMark...)
}

// decodeEnd decodes the last frame. The first block begins at offset.
func (c *Codec) decodeEnd(f *frame, offset int64) (t Totals, places []place, err error) {
	if f.kind != kindEnd {
		return t, nil, errMalformed
	}
	if err := c.decodeJSON(f, &t); err != nil {
		return t, nil, err
	}
	index, err := c.unpack(f.section(1), f.sums[1])
	if err != nil {
		return t, nil, err
	}
	for d := (decoder{decode.NewReader(index)}); d.Len() > 0; {
		p := place{offset: offset, partition: ring.Partition(d.length()), size: uint32(d.length())}
		if d.Err() != nil || p.size < headerBytes || p.partition >= id.MaxPartitions {
			return t, nil, errMalformed
		}
		places = append(places, p)
		offset += int64(p.size)
	}
	return t, places, nil
}
