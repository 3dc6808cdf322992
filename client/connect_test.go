package client_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// TestNodesWithoutFrames checks that the client uses gRPC for nodes that do not understand
// frames, even after a connection has broken.
func TestNodesWithoutFrames(t *testing.T) {
	fakes, c := startNodes(t, soonQuiet(), true, first(1, breaks, succeeds))
	for range 3 {
		if _, err := c.Put(t.Context(), key, nil, nil); err != nil {
			t.Error(err)
		}
		if _, err := c.Get(t.Context(), key); err != nil {
			t.Error(err)
		}
	}
	if n := len(fakes[0].puts()); n != 4 { // the first one was repeated because its connection broke
		t.Errorf("the node was asked for %d puts", n)
	}
}

// TestStoppingNodes checks that a node which announces its stop gets no further requests,
// and that its connection closes when it has answered all earlier ones.
func TestStoppingNodes(t *testing.T) {
	asked, answer := make(chan struct{}), make(chan struct{})
	held := func(r *dynamov1.Request) *dynamov1.Reply {
		close(asked)
		<-answer
		return succeeds(r)
	}
	fakes, c := startFakes(t, patient(), first(1, held, succeeds), succeeds)
	running := make(chan error, 1)
	go func() {
		_, err := c.Put(t.Context(), key, nil, nil)
		running <- err
	}()
	<-asked
	fakes[0].mu.Lock()
	leave := fakes[0].leave
	fakes[0].mu.Unlock()
	leave()
	for len(fakes[1].puts()) == 0 { // until the client has processed the announcement
		if _, err := c.Put(t.Context(), key, nil, nil); err != nil {
			t.Fatal(err)
		}
	}
	close(answer)
	if err := <-running; err != nil {
		t.Errorf("a running put: %v", err)
	}
	eventually.True(t, "the connection to end", func() bool {
		fakes[0].mu.Lock()
		defer fakes[0].mu.Unlock()
		return fakes[0].ended > 0
	})
}

// TestNewEnds checks that New ends with or without a deadline, and names the cause for each address.
func TestNewEnds(t *testing.T) {
	cfg := client.DefaultConfig()
	cfg.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		switch addr {
		case "down:1":
			return nil, errors.New("connection refused")
		case "tls:1": // a node with TLS closes the connection
			near, far := net.Pipe()
			return near, far.Close()
		}
		<-ctx.Done()
		return nil, ctx.Err()
	}
	for deadline, want := range map[time.Duration]time.Duration{0: 15 * time.Second, time.Minute: time.Minute} {
		synctest.Test(t, func(t *testing.T) {
			ctx, began := t.Context(), time.Now()
			if deadline > 0 {
				var cancel context.CancelFunc
				ctx, cancel = context.WithTimeout(ctx, deadline)
				defer cancel()
			}
			_, err := client.New(ctx, []string{"down:1", "tls:1", "silent:1"}, cfg)
			if took := time.Since(began); !errors.Is(err, client.ErrTimeout) || took != want {
				t.Fatalf("New returns %v after %v; want a timeout after %v", err, took, want)
			}
			for _, cause := range []string{"down:1: connection refused\n", "the node uses TLS and this client does not\n", "silent:1: no topology within 5s"} {
				if !strings.Contains(err.Error(), cause) {
					t.Errorf("%q is not in: %v", cause, err)
				}
			}
		})
	}
}
