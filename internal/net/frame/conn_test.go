package frame

import (
	"errors"
	"io"
	"math"
	"net"
	"testing"
)

// TestConn sends messages of various sizes in several parts.
func TestConn(t *testing.T) {
	const most = 3 << 20
	sizes := []int{1, 0, 100, minReadBuffer, maxReadBuffer, 3, most, 5, maxReadBuffer - lengthBytes, 7, maxReadBuffer + 1, 0}
	in, out := net.Pipe()
	defer func() { _ = in.Close() }()
	go func() {
		to := NewConn(out, 0)
		for i, size := range sizes {
			message := to.Alloc(size)
			for j := range message {
				message[j] = byte(i)
			}
			frame := to.out
			for cut := range 3 {
				_, _ = out.Write(frame[cut*len(frame)/3 : (cut+1)*len(frame)/3])
			}
		}
		to.Alloc(most + 1)
		_, _ = out.Write(to.out[:lengthBytes])
	}()
	from := NewConn(in, most)
	for i, size := range sizes {
		b, err := from.Next()
		if err != nil || len(b) != size {
			t.Fatalf("message %d has %d bytes, want %d: %v", i, len(b), size, err)
		}
		for _, x := range b {
			if x != byte(i) {
				t.Fatalf("message %d has wrong data", i)
			}
		}
	}
	if _, err := from.Next(); !errors.Is(err, ErrTooLarge) {
		t.Errorf("the error for a message above the limit is %v", err)
	}
}

// incomplete is a connection that ends within a frame.
type incomplete struct{ data []byte }

func (i *incomplete) Read(b []byte) (int, error) {
	n := copy(b, i.data)
	if i.data = i.data[n:]; n == 0 {
		return 0, io.ErrUnexpectedEOF
	}
	return n, nil
}

// TestFalseLength checks that a reader does not allocate memory only because of the length of a frame.
func TestFalseLength(t *testing.T) {
	r := Reader{From: &incomplete{[]byte{0x7f, 0, 0, 0, 1, 2, 3}}, Most: math.MaxInt32}
	if _, err := r.Next(); !errors.Is(err, io.ErrUnexpectedEOF) {
		t.Errorf("the error is %v, want io.ErrUnexpectedEOF", err)
	}
	if len(r.buf) > minReadBuffer {
		t.Errorf("the buffer has %d bytes after 7 were received", len(r.buf))
	}
}
