package wire

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// rowBits returns the field rows of the envelope for a message. It is nil if no key is a row.
func rowBits(m core.Message) (bits []byte) {
	n := 0
	core.EachKey(m, func(k *kvstore.Key) {
		if k.IsRow() {
			bits = append(bits, make([]byte, n/8+1-len(bits))...)
			bits[n/8] |= 1 << (n % 8)
		}
		n++
	})
	return bits
}

// markRows turns the keys of a decoded message into rows, as the bits say.
func markRows(m core.Message, bits []byte) (err error) {
	n := 0
	core.EachKey(m, func(k *kvstore.Key) {
		if n/8 < len(bits) && bits[n/8]>>(n%8)&1 != 0 && err == nil {
			*k, err = kvstore.ParseRow(k.Bytes())
		}
		n++
	})
	return err
}

// rowBitsSize returns the bound for the field rows.
func rowBitsSize(m core.Message) int {
	n := 0
	core.EachKey(m, func(*kvstore.Key) { n++ })
	return fieldBytes + n/8 + 1
}

// watchSize is messageSize for the messages of watches, and 0 for others.
func watchSize(m core.Message) int {
	switch m := m.(type) {
	case *core.Follow:
		return 4*fieldBytes + len(m.Collection.Bytes()) + len(m.Prefix) + len(m.Listed) + treeHashBytes + 2*flagBytes + 5*varintBytes +
			sortKeysSize(m.Keys) + itemsSize(m.Repairs)
	case *core.Followed:
		return itemsSize(m.Items) + 2*fieldBytes + len(m.Listed) + treeHashBytes + 4*flagBytes + 5*varintBytes + marksSize(m.Marks)
	case *core.Lease, *core.Changed:
		return fixedBytes
	}
	return 0
}

func rowRangeSize(r *kvstore.RowRange) int {
	if r == nil {
		return 0
	}
	return 4*fieldBytes + flagBytes + len(r.Collection.Bytes()) + len(r.From) + len(r.To)
}

func encodeRowRange(r *kvstore.RowRange) *peerpb.RowRange {
	if r == nil {
		return nil
	}
	return &peerpb.RowRange{Collection: r.Collection.Bytes(), From: r.From, To: r.To, Reverse: r.Reverse}
}

// watch converts a message of a watch.
func (c *Encoder) watch(out *peerpb.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.Follow:
		out.Message = &peerpb.Envelope_Follow{Follow: &peerpb.Follow{
			Collection: m.Collection.Bytes(), Prefix: m.Prefix, Continues: m.Continues, Run: m.After.Run, Number: m.After.Number,
			Listed: m.Listed, Root: encodeRoot(m.Root), NextEnd: m.NextExpiry,
			Reached: m.Reached, Keys: encodeSortKeys(m.Keys), Repairs: c.items(m.Repairs), Survey: uint32(m.Survey), ByPrefix: m.ByPrefix,
		}}
	case *core.Followed:
		out.Message = &peerpb.Envelope_Followed{Followed: &peerpb.Followed{
			Items: c.items(m.Items), Anew: m.Reset, Listing: m.Listing, Run: m.Through.Run, Number: m.Through.Number, Listed: m.Listed,
			Current: m.Current, Root: encodeRoot(m.Root), NextEnd: m.NextExpiry, Owners: uint32(m.Owners), Full: m.Full,
			Marks: encodeMarks(m.Marks), Latest: m.Latest,
		}}
	case *core.Lease:
		out.Message = &peerpb.Envelope_Lease{Lease: &peerpb.Lease{Topic: uint64(m.Topic)}}
	case *core.Changed:
		out.Message = &peerpb.Envelope_Changed{Changed: &peerpb.Changed{Topic: uint64(m.Topic)}}
	}
}

// checkBounds checks sort keys and the bounds of ranges, which have one more byte if they are behind a sort key.
func checkBounds(all ...[]byte) error {
	for _, b := range all {
		if len(b) > id.MaxSortKeyBytes+1 {
			return fmt.Errorf("a sort key has %d bytes; the limit is %d", len(b), id.MaxSortKeyBytes)
		}
	}
	return nil
}

func rowRange(in *peerpb.RowRange, keys uint32) (*kvstore.RowRange, error) {
	c, err := kvstore.ParseCollection(in.Collection)
	if keys > clientop.MaxRangeRows {
		err = errors.New("a range asks for too many rows")
	}
	return &kvstore.RowRange{Collection: c, From: bytesOrNil(in.From), To: bytesOrNil(in.To), Reverse: in.Reverse}, cmp.Or(err, checkBounds(in.From, in.To))
}

func follow(in *peerpb.Follow) (core.Message, error) {
	c, err := kvstore.ParseCollection(in.Collection)
	root, rootErr := rootOf(in.Root)
	keys, keysErr := each(in.Keys, sortKeyOf)
	repairs, repairsErr := items(in.Repairs)
	if in.Survey > uint32(core.SurveyList) {
		err = fmt.Errorf("the survey %d is unknown", in.Survey)
	}
	return &core.Follow{
		Collection: c, Prefix: bytesOrNil(in.Prefix), Continues: in.Continues, After: clientop.Arrival{Run: in.Run, Number: in.Number},
		Listed: bytesOrNil(in.Listed), Root: root, NextExpiry: in.NextEnd,
		Reached: in.Reached, Keys: keys, Repairs: repairs, Survey: core.Survey(in.Survey), ByPrefix: in.ByPrefix,
	}, cmp.Or(err, rootErr, keysErr, repairsErr, checkBounds(in.Prefix, in.Listed))
}

func followed(in *peerpb.Followed) (core.Message, error) {
	all, err := items(in.Items)
	root, rootErr := rootOf(in.Root)
	marks, marksErr := each(in.Marks, markOf)
	return &core.Followed{
		Items: all, Reset: in.Anew, Listing: in.Listing, Through: clientop.Arrival{Run: in.Run, Number: in.Number}, Listed: bytesOrNil(in.Listed),
		Current: in.Current, Root: root, NextExpiry: in.NextEnd, Owners: int(min(in.Owners, maxReplicas)), Full: in.Full,
		Marks: marks, Latest: in.Latest,
	}, cmp.Or(err, rootErr, marksErr, checkBounds(in.Listed))
}

// watchMessage is message for the messages of watches, and then for those of guarded keys.
func watchMessage(in *peerpb.Envelope) (m core.Message, reply bool, err error) {
	switch in := in.Message.(type) {
	case *peerpb.Envelope_Follow:
		return asRequest(follow(in.Follow))
	case *peerpb.Envelope_Followed:
		return asReply(followed(in.Followed))
	case *peerpb.Envelope_Lease:
		return asRequest(&core.Lease{Topic: ring.Position(in.Lease.Topic)}, nil)
	case *peerpb.Envelope_Changed:
		return asRequest(&core.Changed{Topic: ring.Position(in.Changed.Topic)}, nil)
	}
	return guardedMessage(in)
}
