package grpcapi

import (
	"fmt"
	"time"

	"google.golang.org/grpc"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/net/frame"
	"github.com/dynamo-kv/dynamo/internal/osutil/watchdog"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// protoRows encodes rows as a WatchReply that has nothing else. Two encoded messages in a row are one with the fields of both.
type protoRows struct{ withCounts bool }

// Encode implements rules.Encoding.
func (p protoRows) Encode(rows []rules.Row) []byte {
	return marshalWatchReply(&dynamov1.WatchReply{Rows: rowsOf(rows, p.withCounts)})
}

func marshalWatchReply(m *dynamov1.WatchReply) []byte {
	b, err := m.MarshalVT()
	if err != nil {
		panic(fmt.Sprintf("grpcapi: encode the reply of a watch: %v", err)) // cannot happen for generated types
	}
	return b
}

// sendBatch sends a batch with its encoded rows, which it does not copy. After large rows it returns when the client has
// taken nearly all of them, so that their memory counts until then.
func (s *Service) sendBatch(stream grpc.ServerStream, b *rules.Batch, rows []byte) error {
	if conn := connOf(stream.Context()); conn != nil && len(rows) > 0 {
		writes := watchdog.New(rules.StallInterval, func(_ watchdog.Step, lasted time.Duration) {
			if lasted >= rules.MaxStall && s.Watches.IsShort() {
				rules.CloseStalled(conn, int64(len(rows)), s.Logger)
			}
		})
		defer writes.End(writes.Begin())
	}
	m := watchReplyOf(b)
	if err := stream.SendMsg(frame.Parts{marshalWatchReply(m), rows}); err != nil || len(rows) <= rules.SmallBytes {
		return err
	}
	// gRPC queues one message of any size, and lets only the next one wait. This one tells the client nothing new.
	m.Anew, m.InterimCursor = false, nil
	return stream.SendMsg(m)
}

// setBatch sets the reply to the call of a watch in a session.
func (c *call) setBatch(b *rules.Batch) {
	m := watchReplyOf(b)
	m.ProtoReflect().SetUnknown(c.waiter.Encoded()) // the encoder appends these bytes as they are
	c.page = &dynamov1.Reply{Result: &dynamov1.Reply_Watch{Watch: m}}
	c.waiterBytes += int64(m.SizeVT())
}
