package resp

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// node returns a Dial for a node that expects each second text of a script, and answers with the next one. The address "gone"
// refuses connections. dialed counts the connections.
func node(t *testing.T, dialed *int, script ...string) Dial {
	return func(_ context.Context, addr string) (net.Conn, error) {
		if addr == "gone" {
			return nil, errors.New("connection refused")
		}
		*dialed++
		client, server := net.Pipe()
		go func() {
			for i := 0; i < len(script); i += 2 {
				got := make([]byte, len(script[i]))
				if _, err := io.ReadFull(server, got); err != nil {
					return
				}
				if string(got) != script[i] {
					t.Errorf("the node has received %q, want %q", got, script[i])
				}
				_, _ = io.WriteString(server, script[i+1]) // the client reports a missing reply
			}
		}()
		return client, nil
	}
}

const ping = "*1\r\n$4\r\nPING\r\n"

// TestReplies also checks that a connection is used again only after a whole reply.
func TestReplies(t *testing.T) {
	for reply, want := range map[string]string{
		"+OK\r\n":                 "string OK, <nil>, 1 connections",
		":-7\r\n":                 "int64 -7, <nil>, 1 connections",
		"$4\r\na\r\nb\r\n":        "string a\r\nb, <nil>, 1 connections",
		"$-1\r\n":                 "<nil> <nil>, <nil>, 1 connections",
		"*2\r\n$1\r\nq\r\n:1\r\n": "[]interface {} [q 1], <nil>, 1 connections",
		"-TRYAGAIN later\r\n":     "<nil> <nil>, overloaded: TRYAGAIN later, 1 connections",
		"-WRONGTYPE a set\r\n":    "<nil> <nil>, wrongtype: WRONGTYPE a set, 1 connections",
		"HTTP/1.1 400\r\n":        `<nil> <nil>, connection: the reply "HTTP/1.1 400\r\n" is not from a node, 2 connections`,
		"$99999999\r\n":           `<nil> <nil>, connection: the reply "$99999999\r\n" is not from a node, 2 connections`,
		"$4\r\na":                 "<nil> <nil>, context deadline exceeded, 2 connections",
	} {
		synctest.Test(t, func(t *testing.T) {
			dialed := 0
			db := New([]string{"n1", "gone"}, 0, 1, node(t, &dialed, ping, reply, ping, reply), credentials.Credentials{})
			defer db.Close()
			var got any
			var err error
			for range 2 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				got, err = db.Command(ctx, "PING")
				cancel()
			}
			if text := fmt.Sprintf("%T %v, %v, %d connections", got, got, err, dialed); text != want {
				t.Errorf("the reply %q gives %q, want %q", reply, text, want)
			}
		})
	}
}

func TestUserAndArguments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		lines := func(text string) string { return strings.ReplaceAll(text+" ", " ", "\r\n") }
		dial := node(t, new(int), lines("*3 $4 AUTH $3 ann $6 secret"), "+OK\r\n", lines("*3 $5 SETEX $2 60 $1 v"), "+OK\r\n")
		db := New([]string{"n1"}, 0, 1, dial, credentials.Credentials{Name: "ann", Secret: "secret"})
		defer db.Close()
		if reply, err := db.Command(t.Context(), "SETEX", 60, []byte("v")); reply != "OK" || err != nil {
			t.Errorf("%v, %v", reply, err)
		}
	})
}

func TestNoNodeIsReachable(t *testing.T) {
	_, err := New([]string{"gone"}, 0, 1, node(t, nil), credentials.Credentials{}).Command(t.Context(), "PING")
	if f, ok := errors.AsType[*bench.Failure](err); !ok || f.Kind != bench.KindUnreachable {
		t.Errorf("the error is %v", err)
	}
}
