package wire

import (
	"bytes"
	"fmt"
	"math"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

const (
	// maxSubscriberCount exceeds the connections of any node. The sum for all members still fits into 32 bits.
	maxSubscriberCount = math.MaxInt32 / id.MaxMembers
	// maxUserBytes exceeds the name of any user.
	maxUserBytes = 1 << 10
)

func encodeRedisClients(out *peerpb.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.Subscribers:
		out.Message = &peerpb.Envelope_Subscribers{Subscribers: &peerpb.Subscribers{
			Number: m.Number, After: m.After, Replaces: m.Replaces, Counts: encodeSubscriberCounts(m.Counts),
		}}
	case *core.SubscribersReply:
		out.Message = &peerpb.Envelope_SubscribersReply{SubscribersReply: &peerpb.SubscribersReply{Number: m.Number, Lost: m.Lost}}
	case *core.ClientsAsk:
		out.Message = &peerpb.Envelope_ClientsAsk{ClientsAsk: &peerpb.ClientsAsk{User: m.User, After: uint64(m.After)}}
	case *core.ClientsReply:
		out.Message = &peerpb.Envelope_ClientsReply{ClientsReply: &peerpb.ClientsReply{Lines: m.Lines, Next: uint64(m.Next)}}
	}
}

func encodeSubscriberCounts(counts []core.SubscriberCount) (b []byte) {
	for _, c := range counts {
		b = protowire.AppendVarint(b, protowire.EncodeBool(c.IsPattern))
		b = protowire.AppendVarint(b, uint64(c.Count))
		b = protowire.AppendString(b, c.Name)
	}
	return b
}

// redisClientsSize returns an upper limit for the size of such a message, or 0 for other messages.
func redisClientsSize(m core.Message) int {
	switch m := m.(type) {
	case *core.Subscribers:
		size := 2*varintBytes + flagBytes + fieldBytes
		for _, c := range m.Counts {
			size += c.Size()
		}
		return size
	case *core.SubscribersReply:
		return varintBytes + flagBytes
	case *core.ClientsAsk:
		return fieldBytes + len(m.User) + varintBytes
	case *core.ClientsReply:
		return fieldBytes + len(m.Lines) + varintBytes
	}
	return 0
}

// redisClientsMessage continues the function message.
func redisClientsMessage(in *peerpb.Envelope) (m core.Message, reply bool, err error) {
	switch in := in.Message.(type) {
	case *peerpb.Envelope_Subscribers:
		return asRequest(subscribers(in.Subscribers))
	case *peerpb.Envelope_SubscribersReply:
		return asReply(&core.SubscribersReply{Number: in.SubscribersReply.Number, Lost: in.SubscribersReply.Lost}, nil)
	case *peerpb.Envelope_ClientsAsk:
		return asRequest(clientsAsk(in.ClientsAsk))
	case *peerpb.Envelope_ClientsReply:
		return asReply(clientsReply(in.ClientsReply))
	}
	return watchMessage(in)
}

func subscribers(in *peerpb.Subscribers) (core.Message, error) {
	m := &core.Subscribers{Number: in.Number, After: in.After, Replaces: in.Replaces}
	r := decode.NewReader(in.Counts)
	for size := 0; r.Len() > 0; {
		c := core.SubscriberCount{IsPattern: r.Uvarint(1) == 1, Count: int(r.Uvarint(maxSubscriberCount)), Name: string(r.Bytes(id.MaxKeyBytes))}
		size += c.Size()
		if size > core.MaxSubscribersBytes {
			return nil, fmt.Errorf("the counts of subscribers can have %d bytes together", core.MaxSubscribersBytes)
		}
		m.Counts = append(m.Counts, c)
	}
	return m, r.End()
}

func clientsAsk(in *peerpb.ClientsAsk) (core.Message, error) {
	if len(in.User) > maxUserBytes {
		return nil, fmt.Errorf("the name of a user has %d bytes; at most %d are allowed", len(in.User), maxUserBytes)
	}
	return &core.ClientsAsk{User: in.User, After: int64(in.After)}, checkClientID(in.After)
}

func clientsReply(in *peerpb.ClientsReply) (core.Message, error) {
	if len(in.Lines) > core.MaxClientLinesBytes {
		return nil, fmt.Errorf("a list of clients has %d bytes; at most %d are allowed", len(in.Lines), core.MaxClientLinesBytes)
	}
	return &core.ClientsReply{Lines: bytes.Clone(in.Lines), Next: int64(in.Next)}, checkClientID(in.Next)
}

func checkClientID(n uint64) error {
	if n > math.MaxInt64 {
		return fmt.Errorf("the ID of a client is %d; it must be below 2^63", n)
	}
	return nil
}
