package redis

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"testing"
	"testing/iotest"

	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// readAll returns a text with the commands that a reader finds, and the error after them.
func readAll(from io.Reader, stranger bool) string {
	r := reader{from: from, memory: rules.NewBudget(0).NewMemory(rules.MaxHeldBytes), stranger: stranger, maxValue: 100}
	var out bytes.Buffer
	for {
		args, err := r.next()
		_, skipped := errors.AsType[skippedError](err)
		switch {
		case skipped:
			fmt.Fprintln(&out, err)
		case err != nil:
			fmt.Fprintln(&out, err)
			return out.String()
		default:
			fmt.Fprintf(&out, "%q\n", args)
		}
	}
}

// FuzzReader checks that the commands do not depend on how the network divides the data, and that a reader keeps its
// limits.
func FuzzReader(f *testing.F) {
	for _, data := range []string{
		"*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n", "*0\r\n*-1\r\n", "PING\r\nSET k \"a\\x41\\n\"\r\n", "*1\r\n$-2\r\n\r\n", "GET 'a\n",
		"*2\r\n$3\r\nSET\r\n$101\r\n" + string(make([]byte, 101)) + "\r\n*1\r\n$4\r\nPING\r\n", "*11\r\n", "*1\r\n$99999999999\r\n", "*1\r\n$1",
	} {
		f.Add([]byte(data), false)
		f.Add([]byte(data), true)
	}
	f.Fuzz(func(t *testing.T, data []byte, stranger bool) {
		whole := readAll(bytes.NewReader(data), stranger)
		if single := readAll(iotest.OneByteReader(bytes.NewReader(data)), stranger); single != whole {
			t.Errorf("at once:\n%s\nbyte by byte:\n%s", whole, single)
		}
	})
}
