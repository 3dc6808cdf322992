package grpcapi

import (
	"encoding/binary"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// A session has more waiting reads than running requests, and serves a put beside them. Cancelled ones hold nothing.
func TestWaitsOfASession(t *testing.T) {
	withPipes(t, func(t *testing.T, s *Service, connect func() framedClient) {
		s.Watches = rules.NewWatches(s.Backend, func(ring.Position) (<-chan struct{}, func()) { return nil, func() {} }, 10, nil)
		wait := &dynamov1.Wait{Time: uint64(time.Minute), Tag: rules.TagOf(&s.Backend.(*fake).result)}
		var gets []*dynamov1.Request
		var ids []uint64
		for id := range uint64(maxRunning) {
			gets, ids = append(gets, get(id, "k")), append(ids, id)
			gets[id].GetGet().Wait = wait
		}
		c, began := connect(), time.Now()
		c.send(gets...)
		c.send(put(maxRunning, "v"))
		if got := collect(t, c.Recv, 1); got[maxRunning].GetWritten() == nil {
			t.Fatal("the first reply is not that to the put")
		}
		if synctest.Wait(); s.memory.Held() != 0 || s.Watches.Stats().Reads != maxRunning {
			t.Errorf("%+v have %d bytes of other requests", s.Watches.Stats(), s.memory.Held())
		}
		m := encoded(t, &dynamov1.Requests{Cancel: ids})
		copy(c.Alloc(len(m)), m)
		if err := c.Send(); err != nil {
			t.Fatal(err)
		}
		if collect(t, c.Recv, maxRunning); time.Since(began) > 0 || s.Watches.Stats().Reads != 0 {
			t.Errorf("after %v the waiters are %+v", time.Since(began), s.Watches.Stats())
		}
	})
}

func TestDecodeCancel(t *testing.T) {
	var d decoder
	if _, err := d.decode([]byte("\x18\x07\x1a\x02\x08\x09")); err != nil || !slices.Equal(d.cancelled, []uint64{7, 8, 9}) {
		t.Errorf("a single ID and a packed list are %v, %v", d.cancelled, err)
	}
	for _, message := range []string{"\x1a\x01\x80", "\x1d\x00\x00\x00\x00", strings.Repeat("\x18\x07", maxRequests+1)} {
		if _, err := d.decode([]byte(message)); err == nil {
			t.Errorf("%.10q is accepted", message)
		}
	}
}

// upload is the stream below a call whose client writes to a pipe.
type upload struct {
	grpc.ServerTransportStream
	rawBytes
	client *io.PipeWriter
}

func (u upload) WriteStatus(s *status.Status) error { return u.client.CloseWithError(s.Err()) }

// A request that stops arriving loses its memory. One that arrives slowly may take longer.
func TestStalledUploads(t *testing.T) {
	message, err := put(1, strings.Repeat("v", 2*progressBytes)).GetPut().MarshalVT()
	if err != nil {
		t.Fatal(err)
	}
	message = append(binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message))), message...)
	for sent, want := range map[int]codes.Code{
		0: codes.DeadlineExceeded, 100: codes.DeadlineExceeded, 2 * rules.SmallBytes: codes.DeadlineExceeded, len(message): codes.OK,
	} {
		withPipes(t, func(t *testing.T, s *Service, _ func() framedClient) {
			from, client := io.Pipe()
			go func() {
				for part := range slices.Chunk(message[:sent], progressBytes/2) {
					time.Sleep(silentFor / 3)
					_, _ = client.Write(part)
				}
				if sent == len(message) {
					_ = client.Close()
				}
			}()
			ctx := grpc.NewContextWithServerTransportStream(t.Context(), upload{rawBytes: rawBytes{from}, client: client})
			if err := s.readRequest(ctx, new(dynamov1.PutRequest), nil); status.Code(err) != want {
				t.Errorf("after %d bytes: %v; want %v", sent, err, want)
			}
			if !s.arriving.Reserve(0, rules.MaxHeldBytes) {
				t.Error("memory is still reserved")
			}
		})
	}
}

// The write of a row that is turned away says that nothing was written.
func TestOutcomeOfRefusedRows(t *testing.T) {
	rows := dynamov1.NewRowsClient(dialWithUsers(t, &fake{}))
	ops := new(dynamov1.RowRequest).ProtoReflect().Descriptor().Oneofs().ByName("op").Fields()
	for i := range ops.Len() {
		m, name := new(dynamov1.RowRequest), string(ops.Get(i).Name())
		m.ProtoReflect().Mutable(ops.Get(i))
		_, err := rows.Do(t.Context(), m)
		writes := !slices.Contains([]string{"get", "fields", "get_expiry"}, name)
		if _, f := failureOf(t, err); writes != (f.Outcome == dynamov1.WriteOutcome_WRITE_OUTCOME_NOT_WRITTEN) {
			t.Errorf("%s: %v", name, f)
		}
	}
}
