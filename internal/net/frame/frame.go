package frame

import (
	"fmt"

	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"
)

// MaxMessageKey is the key of the metadata in which a client sends the largest size of a message that it
// accepts, in bytes.
const MaxMessageKey = "dynamo-max-message-bytes"

// Message is an encoded message. Its buffer comes from gRPC's pool. gRPC returns the buffer after it has
// sent the message. The receiver of a message must call Free.
type Message struct{ buffer mem.Buffer }

// Of returns a message with the data b. The caller must not modify b any more.
func Of(b []byte) *Message { return &Message{buffer: mem.SliceBuffer(b)} }

// Alloc returns memory from gRPC's pool for a message to send. The message must fill it completely.
func (m *Message) Alloc(size int) []byte {
	pool := mem.DefaultBufferPool()
	b := pool.Get(size)
	m.buffer = mem.NewBuffer(b, pool)
	return *b
}

// Bytes returns the data of a received message. It is valid until Free.
func (m *Message) Bytes() []byte { return m.buffer.ReadOnlyData() }

// Free releases the memory of a received message.
func (m *Message) Free() { m.buffer.Free() }

// OnFree returns a message to send in place of m, which must have more than 1 KiB. gRPC calls freed when it has sent the data, or has
// reset the stream. It does not if the connection ends first.
func (m *Message) OnFree(freed func()) *Message {
	data := m.Bytes()
	return &Message{buffer: mem.NewBuffer(&data, notifyingPool{inner: m.buffer, freed: freed})}
}

// notifyingPool is the pool of a buffer that has the data of another one.
type notifyingPool struct {
	mem.NopBufferPool
	inner mem.Buffer
	freed func()
}

// Put implements mem.BufferPool.
func (p notifyingPool) Put(*[]byte) {
	p.inner.Free()
	p.freed()
}

// Parts is an encoded message to send, in parts that are not copied. Nobody may modify them any more.
type Parts [][]byte

// Codec is a gRPC codec that sends and receives a Message without encoding it. It encodes other types.
type Codec struct{}

var _ encoding.CodecV2 = Codec{}

// Name returns the name of gRPC's protobuf codec, because the format is the same.
func (Codec) Name() string { return "proto" }

// vtMessage is a type with generated vtprotobuf code.
type vtMessage interface {
	SizeVT() int
	MarshalToSizedBufferVT(b []byte) (int, error)
	UnmarshalVT(b []byte) error
}

// Marshal encodes v. gRPC releases the memory, even that of a Message.
func (Codec) Marshal(v any) (mem.BufferSlice, error) {
	switch m := v.(type) {
	case *Message:
		return mem.BufferSlice{m.buffer}, nil
	case Parts:
		all := make(mem.BufferSlice, len(m))
		for i, part := range m {
			all[i] = mem.SliceBuffer(part)
		}
		return all, nil
	case vtMessage:
		var out Message
		_, err := m.MarshalToSizedBufferVT(out.Alloc(m.SizeVT()))
		return mem.BufferSlice{out.buffer}, err
	case proto.Message:
		b, err := proto.Marshal(m)
		return mem.BufferSlice{mem.SliceBuffer(b)}, err
	}
	return nil, fmt.Errorf("frame: cannot encode the type %T", v)
}

// Unmarshal decodes data into v. The receiver of a Message must free it.
func (Codec) Unmarshal(data mem.BufferSlice, v any) error {
	buffer := data.MaterializeToBuffer(mem.DefaultBufferPool())
	if m, ok := v.(*Message); ok {
		m.buffer = buffer
		return nil
	}
	defer buffer.Free()
	switch m := v.(type) {
	case vtMessage:
		return m.UnmarshalVT(buffer.ReadOnlyData())
	case proto.Message:
		return proto.Unmarshal(buffer.ReadOnlyData(), m)
	}
	return fmt.Errorf("frame: cannot decode the type %T", v)
}
