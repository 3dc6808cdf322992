package wire

import (
	"fmt"
	"math"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decode"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

func encodePublished(m *core.Published) *peerpb.Published {
	b := make([]byte, 0, m.Size())
	for _, one := range m.Messages {
		b = protowire.AppendBytes(protowire.AppendBytes(b, one.Channel), one.Data)
	}
	return &peerpb.Published{Before: m.Before, Quiet: uint64(m.Quiet), Messages: b, Offset: uint32(m.Offset), More: m.More}
}

func published(in *peerpb.Published) (core.Message, error) {
	if max(in.Before, in.Quiet) > math.MaxInt64 {
		return nil, fmt.Errorf("a publisher has sent %d messages, the last %d ns ago; both must be below 2^63", in.Before, in.Quiet)
	}
	m := &core.Published{Before: in.Before, Quiet: time.Duration(in.Quiet), Offset: int(in.Offset), More: in.More}
	r := decode.NewReader(in.Messages)
	for size := 0; r.Len() > 0; {
		one := core.Publication{Channel: r.Bytes(id.MaxKeyBytes), Data: r.Bytes(core.MaxPublishedBytes)}
		if size += one.Size(); size > core.MaxPublishedBytes {
			return nil, fmt.Errorf("published messages can have %d bytes together", core.MaxPublishedBytes)
		}
		m.Messages = append(m.Messages, one)
	}
	if m.IsPart() && len(m.Messages) != 1 {
		return nil, fmt.Errorf("a part of a published message must be alone, but the envelope has %d messages", len(m.Messages))
	}
	if m.IsPart() && int64(in.Offset)+int64(len(m.Messages[0].Data)) > core.MaxPublicationData {
		return nil, fmt.Errorf("the parts of a published message can have %d bytes together", core.MaxPublicationData)
	}
	return m, r.End()
}
