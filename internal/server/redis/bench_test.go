package redis_test

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// BenchmarkCommands measures common commands at a node in memory, over TCP. An operation is one round trip.
func BenchmarkCommands(b *testing.B) {
	testnode.UseSockets(b, "it measures real time")
	n := testnode.StartAlone(b, ordinaryKeys)
	conn, err := (&net.Dialer{}).DialContext(b.Context(), "tcp", n.Addr())
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	value := strings.Repeat("v", 100)
	for _, test := range []struct{ name, commands, replies string }{
		{"set", encode("SET", "k", value), "+OK\r\n"},
		{"get", encode("GET", "k"), "$100\r\n" + value + "\r\n"},
		{"16-gets", strings.Repeat(encode("GET", "k"), 16), strings.Repeat("$100\r\n"+value+"\r\n", 16)},
		{"set-ex", encode("SET", "k", value, "EX", "100"), "+OK\r\n"},
		{"expire", encode("EXPIRE", "k", "100"), ":1\r\n"},
		{"incrby", encode("INCRBY", "n", "0"), ":0\r\n"},
		{"hmset", encode("HMSET", "h", "f", value), "+OK\r\n"},
		{"transaction", "MULTI\r\nINCRBY n 0\r\nEXPIRE n 100\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n:0\r\n:1\r\n"},
		{"guarded-set", "SELECT 1\r\nSET k v EX 100\r\n", "+OK\r\n+OK\r\n"},
		{"guarded-incrby", "SELECT 1\r\nINCRBY n 0\r\n", "+OK\r\n:0\r\n"},
	} {
		b.Run(test.name, func(b *testing.B) {
			commands, replies := []byte(test.commands), make([]byte, len(test.replies))
			b.ReportAllocs()
			for b.Loop() {
				if _, err := conn.Write(commands); err != nil {
					b.Fatal(err)
				}
				if _, err := io.ReadFull(conn, replies); err != nil || string(replies) != test.replies {
					b.Fatalf("%q, %v", replies, err)
				}
			}
		})
	}
}
