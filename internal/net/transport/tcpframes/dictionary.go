package tcpframes

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/klauspost/compress/s2"
)

// Between zones, messages are compressed with S2 and a dictionary: the beginning of earlier messages, which both
// sides have. This takes a few microseconds, so that event loops can do it. A message with a dictionary has these parts:
//
//	1 byte    withDictionary
//	4 bytes   the lower half of the XXH64 of the message, in big-endian order
//	the rest  an S2 block
//
// Both sides keep the dictionary by the same rules. They collect messages of at least smallestPacked bytes until they have
// dictionaryBytes, which then are the dictionary, and begin again after dictionaryAge such messages. A ping after which no
// such message has come since the last one ends all this, so that an idle connection needs no memory. Messages of a
// compressed stream do not count.

var errNoDictionary = errors.New("there is no dictionary")

// withDictionary is the first byte of such a message. See streamGoesOn for the others.
const withDictionary = 0x03

const (
	// smallestPacked is the size from which messages are compressed. Below it there is little to gain.
	smallestPacked = 400

	// smallestEnvelope is the average size of a message's envelopes from which it is compressed. With small values,
	// compression would take a fifth of the CPU time of a put.
	smallestEnvelope = 256

	// dictionaryBytes is the size of a dictionary. A larger one hardly makes messages smaller.
	dictionaryBytes = 32 << 10

	// dictionaryAge is the number of messages after which the next dictionary is collected.
	dictionaryAge = 16 << 10

	// leastSaving is the part of a message that compression must save. Otherwise the next messages are not compressed: one,
	// then twice as many each time, up to mostSkipped.
	leastSaving = 8
	mostSkipped = 256
)

// dictionary is what both sides of a connection know of its messages.
type dictionary struct {
	current *s2.Dict // nil: not complete
	next    []byte   // the dictionary that is being collected
	age     int      // messages since the current one is complete
	quiet   bool     // there was no message since the last ping
}

// note takes a message that was sent or received.
func (d *dictionary) note(message []byte) {
	if len(message) < smallestPacked {
		return
	}
	d.quiet = false
	if d.current != nil && d.age < dictionaryAge {
		d.age++
		return
	}
	if d.next == nil {
		d.next = make([]byte, 0, dictionaryBytes)
	}
	d.next = append(d.next, message[:min(len(message), dictionaryBytes-len(d.next))]...)
	if len(d.next) == dictionaryBytes {
		d.current, d.next, d.age = s2.MakeDict(d.next, nil), nil, 0
	}
}

// ping releases the memory if the connection is idle.
func (d *dictionary) ping() {
	if d.quiet {
		*d = dictionary{}
	}
	d.quiet = true
}

// squeezer compresses the messages of a connection with a dictionary.
type squeezer struct {
	dictionary
	packed  []byte
	skip    int // messages that are not compressed, because the last ones could not be
	skipped int // how many were skipped the last time
}

// pack returns a message of some envelopes, compressed if that makes it smaller. The result is valid until the next
// call.
func (s *squeezer) pack(message []byte, envelopes int) []byte {
	current := s.current
	s.note(message)
	switch {
	case current == nil || len(message) < max(smallestPacked, envelopes*smallestEnvelope):
		return message
	case s.skip > 0:
		s.skip--
		return message
	}
	head := 1 + sumBytes
	if most := head + s2.MaxEncodedLen(len(message)); cap(s.packed) < most || cap(s.packed) > keepBytes {
		s.packed = make([]byte, most)
	}
	block := current.Encode(s.packed[head:cap(s.packed)], message)
	if len(message)-len(block) < len(message)/leastSaving {
		s.skipped = min(max(1, 2*s.skipped), mostSkipped)
		s.skip = s.skipped
		return message
	}
	s.skipped = 0
	s.packed[0] = withDictionary
	binary.BigEndian.PutUint32(s.packed[1:], sumOf(message))
	return s.packed[:head+len(block)]
}

// expander decompresses the messages of a connection with a dictionary.
type expander struct {
	dictionary
	message []byte
}

// unpack returns the message in b, which may be uncompressed. It is valid until the next call.
func (e *expander) unpack(b []byte) ([]byte, error) {
	if len(b) > 0 && b[0] == withDictionary {
		var err error
		if b, err = e.decode(b[1:]); err != nil {
			return nil, fmt.Errorf("%w: %w", errDamaged, err)
		}
	}
	e.note(b)
	return b, nil
}

func (e *expander) decode(b []byte) ([]byte, error) {
	if e.current == nil || len(b) < sumBytes {
		return nil, errNoDictionary
	}
	sum, block := binary.BigEndian.Uint32(b), b[sumBytes:]
	size, err := s2.DecodedLen(block)
	switch {
	case err != nil:
		return nil, err
	case size > maxFrame:
		return nil, fmt.Errorf("a message has %d bytes; the limit is %d", size, maxFrame)
	case cap(e.message) < size || cap(e.message) > keepBytes:
		e.message = make([]byte, size)
	}
	message, err := e.current.Decode(e.message[:cap(e.message)], block)
	if err == nil && sumOf(message) != sum {
		err = errChecksum
	}
	return message, err
}
