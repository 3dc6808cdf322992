package transport

import (
	"errors"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// errMissing means that a part does not continue its message. The message may have been
// dropped or refused, or its first parts went to another process.
var errMissing = errors.New("earlier parts of the message are missing")

// maxAge is the time after the first part at which an incomplete message is dropped. Its
// contents are too old then.
const maxAge = id.MaxMessageAge

// assembler has the incomplete messages of a connection or a transport. It is safe for
// concurrent use.
type assembler struct {
	memory *memory

	mu       sync.Mutex
	messages map[messageName]*incomplete
}

// messageName identifies a message.
type messageName struct {
	from   id.Node
	number uint64
}

// incomplete is a message of which some parts have arrived.
type incomplete struct {
	data  []byte        // the parts so far
	size  int           // of the complete message, in bytes
	began time.Duration // when the first part arrived
	late  *time.Timer   // drops the message after maxAge
}

// newAssembler returns an assembler that reserves its memory from m.
func newAssembler(m *memory) *assembler {
	return &assembler{memory: m, messages: map[messageName]*incomplete{}}
}

// receive adds a part and does not keep its memory. now is Mono. With the last part of a
// message, it decodes the message and passes the envelopes to deliver. Their deadlines
// count from the arrival of the first part. refused says why the message cannot be
// completed, which the sender must be told. err means that the complete message is
// malformed.
func (a *assembler) receive(
	now time.Duration, d *wire.Decoder, p *wire.Part, deliver func(*core.Envelope),
) (r wire.Result, refused, err error) {
	m, refused := a.add(now, p)
	if m == nil || refused != nil {
		return wire.Result{}, refused, nil
	}
	defer a.memory.release(p.From, m.size)
	r, err = d.DecodeJoined(m.began, m.data, deliver)
	return r, nil, err
}

// add returns the message if it is complete. The caller must then release its memory.
func (a *assembler) add(now time.Duration, p *wire.Part) (*incomplete, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	n := messageName{from: p.From, number: p.Message}
	if p.Size == 0 {
		a.drop(n, a.messages[n])
		return nil, nil //nolint:nilnil // the sender has cancelled the message
	}
	m := a.messages[n]
	if m == nil && p.Offset == 0 {
		var err error
		if m, err = a.begin(now, n, p.Size); err != nil {
			return nil, err
		}
	}
	if m == nil || m.size != p.Size || len(m.data) != p.Offset {
		a.drop(n, m)
		return nil, errMissing
	}
	m.grow(len(p.Data))
	m.data = append(m.data, p.Data...)
	if len(m.data) < m.size {
		return nil, nil //nolint:nilnil // more parts will follow
	}
	m.late.Stop()
	delete(a.messages, n)
	return m, nil
}

// begin starts a message with its first part.
func (a *assembler) begin(now time.Duration, n messageName, size int) (*incomplete, error) {
	if err := a.memory.take(n.from, size); err != nil {
		return nil, err
	}
	m := &incomplete{size: size, began: now}
	m.late = time.AfterFunc(maxAge, func() {
		a.mu.Lock()
		defer a.mu.Unlock()
		a.drop(n, m)
	})
	a.messages[n] = m
	return m, nil
}

// grow enlarges the buffer for more bytes. The buffer grows with the parts, so that an
// announced size alone uses no memory.
func (m *incomplete) grow(more int) {
	if need := len(m.data) + more; need > cap(m.data) {
		data := make([]byte, len(m.data), min(max(need, 4*cap(m.data)), m.size))
		copy(data, m.data)
		m.data = data
	}
}

// drop removes m, if it is still the message with this name.
func (a *assembler) drop(n messageName, m *incomplete) {
	if m == nil || a.messages[n] != m {
		return
	}
	m.late.Stop()
	delete(a.messages, n)
	a.memory.release(n.from, m.size)
}

// close drops all messages. The assembler can still be used.
func (a *assembler) close() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for n, m := range a.messages {
		a.drop(n, m)
	}
}
