package coordinator

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// closedConnection is the origin of a client that has closed its connection.
type closedConnection struct{}

func (closedConnection) IsClosedAndSilent(time.Duration) bool { return true }

// The node pauses while an overwrite reads. Its client gives up, and may write a newer value elsewhere.
func TestAbandonedWriteIsNotMinted(t *testing.T) {
	for _, pauses := range []bool{false, true} {
		b := newBench(t, "a", 3)
		r := b.overwrite()
		r.Origin = closedConnection{}
		b.submit(r)
		if pauses {
			b.now.Paused = b.now.Mono
		}
		writes := b.serveAll()
		got := b.result()
		if pauses && (writes > 0 || got.Outcome != clientop.NotWritten) || !pauses && got.Code != contract.CodeOK {
			t.Errorf("with a pause: %v; %d writes were sent, and the result is %+v", pauses, writes, got)
		}
	}
}

func TestAbandonedWriteIsNotForwarded(t *testing.T) {
	b := newBench(t, "f", 6)
	r := b.put(false)
	r.Origin = closedConnection{}
	b.now.Paused = b.now.Mono
	b.submit(r)
	if got := b.result(); len(b.sent) > 0 || got.Outcome != clientop.NotWritten {
		t.Errorf("%d messages were sent, and the result is %+v", len(b.sent), got)
	}
}
