package wire

import (
	"cmp"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// The numbers in peer.proto of repeated fields, and of the fields that contain them.
const (
	envelopeGossip      = 14
	envelopeGossipReply = 15
	envelopePullReply   = 17
	envelopeSlice       = 59
	sliceItems          = 1
	envelopeListed      = 44
	listedItems         = 1 // also of a Followed
	envelopeFollow      = 61
	followKeys          = 10
	followRepairs       = 11
	envelopeFollowed    = 62
	followedMarks       = 12
	proposeStep         = 8
	stepHeld            = 8
	envelopeReadMany    = 86
	envelopeManyReply   = 87
	manyKeys            = 2 // also the states of the reply
	envelopeScan        = 54
	envelopeScanned     = 55
	scannedStates       = 2
	envelopeConfirm     = 35
	envelopeForget      = 37
	gossipStateField    = 1
	stateMembers        = 2
	stateVersions       = 7 // the layouts and the buckets have the numbers in between
	stateDatacentres    = 23
	pullReplyItems      = 1
	envelopeTreeCompare = 25
	envelopeTreeDiffer  = 26
	envelopeBucketAsk   = 27
	envelopeBucketReply = 28
	envelopeCellsAsk    = 57
	bucketReplyKeys     = 1
	confirmKeys         = 4
	forgetKeys          = 3
	envelopeBarrier     = 80
	barrierSkipped      = 4
	envelopeTrack       = 70
	trackSilent         = 7
	envelopePoll        = 110
	pollSilent          = 2
	pollKeys            = 3
	envelopePolled      = 111
	polledCopies        = 1
	envelopeTrim        = 112
	trimKeys            = 2
)

// scan counts the repeated elements of a message before the decoder allocates memory for
// them. An empty element needs 2 bytes in a message and a hundred times as much in memory.
// If a field occurs several times, its elements add up, as in the decoder.
type scan struct{ envelopes, elements int }

// envelope counts an envelope. It returns the number of the field with its message, if that
// is a frequent one.
func (s *scan) envelope(b []byte) (message protowire.Number, err error) {
	if s.envelopes++; s.envelopes > MaxBatchEnvelopes {
		return 0, fmt.Errorf("the message has more than %d envelopes", MaxBatchEnvelopes)
	}
	return message, fields(b, func(num protowire.Number, v []byte) error {
		if num <= envelopeReadReply || isOfRound(num) {
			message = num
		}
		switch int32(num) {
		case envelopePullReply:
			return s.count(v, pullReplyItems, pullReplyItems)
		case envelopeSlice:
			return s.count(v, sliceItems, sliceItems)
		case envelopeFollow:
			return s.count(v, followKeys, followRepairs)
		case envelopeFollowed:
			return cmp.Or(s.count(v, listedItems, listedItems), s.count(v, followedMarks, followedMarks))
		case envelopeListed:
			return s.count(v, listedItems, listedItems)
		case envelopePropose:
			return s.propose(v)
		case envelopeReadMany, envelopeManyReply:
			return s.count(v, manyKeys, manyKeys)
		case envelopeScanned:
			return s.count(v, scannedStates, scannedStates)
		case envelopeConfirm:
			return s.count(v, confirmKeys, confirmKeys)
		case envelopeForget:
			return s.count(v, forgetKeys, forgetKeys)
		case envelopeTrack:
			return s.count(v, trackSilent, trackSilent)
		case envelopePoll:
			return s.count(v, pollSilent, pollKeys)
		case envelopePolled:
			return s.count(v, polledCopies, polledCopies)
		case envelopeTrim:
			return s.count(v, trimKeys, trimKeys)
		case envelopeBarrier:
			return s.count(v, barrierSkipped, barrierSkipped)
		case envelopeGossip, envelopeGossipReply:
			return s.gossip(v)
		case envelopeBucketReply:
			return s.count(v, bucketReplyKeys, bucketReplyKeys)
		case envelopeTreeCompare, envelopeTreeDiffer, envelopeCellsAsk, envelopeBucketAsk, envelopeScan:
			if len(v) > maxTreeMessage {
				return fmt.Errorf("a hash tree has %d bytes; the limit is %d", len(v), maxTreeMessage)
			}
		}
		return nil
	})
}

func (s *scan) propose(b []byte) error {
	return fields(b, func(num protowire.Number, v []byte) error {
		if num != proposeStep {
			return nil
		}
		return s.count(v, stepHeld, stepHeld)
	})
}

func (s *scan) gossip(b []byte) error {
	return fields(b, func(num protowire.Number, v []byte) error {
		if num != gossipStateField {
			return nil
		}
		if err := s.count(v, stateMembers, stateVersions); err != nil {
			return err
		}
		return s.count(v, stateDatacentres, stateDatacentres)
	})
}

// count adds the fields with the numbers from first to last.
func (s *scan) count(b []byte, first, last protowire.Number) error {
	return fields(b, func(num protowire.Number, _ []byte) error {
		if num < first || num > last {
			return nil
		}
		if s.elements++; s.elements > maxElements {
			return fmt.Errorf("the message has more than %d items, keys, members and versions", maxElements)
		}
		return nil
	})
}

// field is a field of a message. bytes is set for a field with a length, and number for a
// varint or a fixed field of eight bytes.
type field struct {
	num    protowire.Number
	typ    protowire.Type
	bytes  []byte
	number uint64
}

// next splits the first field from the message b.
func next(b []byte) (f field, rest []byte, err error) {
	num, typ, n := protowire.ConsumeTag(b)
	if n < 0 {
		return field{}, nil, protowire.ParseError(n)
	}
	f.num, f.typ = num, typ
	b = b[n:]
	switch typ {
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(b)
	case protowire.Fixed64Type:
		f.number, n = protowire.ConsumeFixed64(b)
	case protowire.VarintType:
		f.number, n = protowire.ConsumeVarint(b)
	default:
		n = protowire.ConsumeFieldValue(num, typ, b)
	}
	if n < 0 {
		return field{}, nil, protowire.ParseError(n)
	}
	return f, b[n:], nil
}

// fields calls f for each field of b that has a length, and skips the others. Only these
// can repeat without limit.
func fields(b []byte, f func(num protowire.Number, v []byte) error) error {
	for len(b) > 0 {
		var one field
		var err error
		if one, b, err = next(b); err != nil {
			return err
		}
		if one.typ != protowire.BytesType {
			continue
		}
		if err := f(one.num, one.bytes); err != nil {
			return err
		}
	}
	return nil
}
