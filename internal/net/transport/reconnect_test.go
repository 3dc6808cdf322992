package transport

import (
	"context"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// fragileLink ends when breaks is closed.
type fragileLink struct {
	Link
	breaks chan struct{}
}

func (l fragileLink) Receive() (wire.PartAnswer, error) {
	<-l.breaks
	return wire.PartAnswer{}, io.EOF
}

func TestBrokenConnectionIsDialledOnceMore(t *testing.T) {
	for dialErr, wantReports := range map[error]int32{syscall.ECONNREFUSED: 1, os.ErrDeadlineExceeded: 0, nil: 0} {
		synctest.Test(t, func(t *testing.T) {
			var dials, reports atomic.Int32
			breaks := make(chan struct{})
			w := &testTable{format: core.FormatNewest}
			o := w.options()
			o.ConnectFailed = func(string) { reports.Add(1) }
			o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
				if dials.Add(1) > 1 && dialErr != nil {
					return nil, dialErr
				}
				return w.options().Dial(ctx, addr)
			}
			o.Carrier.Handshake = func(conn net.Conn, addr string, nodes certs.Nodes) (Link, core.Format, error) {
				link, format, err := w.handshake(conn, addr, nodes)
				return fragileLink{link, breaks}, format, err
			}
			transport, err := New(o)
			if err != nil {
				t.Fatal(err)
			}
			defer transport.Close()
			e := envelope(1, 1, time.Hour)
			e.To = "n2"
			transport.Send("a:1", e)
			time.Sleep(longestPause)
			close(breaks)
			for _, pause := range []time.Duration{time.Millisecond, time.Minute} {
				time.Sleep(pause)
				synctest.Wait()
				if dials.Load() != 2 || reports.Load() != wantReports {
					t.Errorf("%v: %d dials and %d reports after %v", dialErr, dials.Load(), reports.Load(), pause)
				}
			}
		})
	}
}

// A release before 0.10 could misread a message. Release 0.1 sends no format, and counts as format 1.
func TestOlderReleaseGetsNoMessages(t *testing.T) {
	for hello, want := range map[core.Format][]core.Format{0: {1}, core.FormatOldest - 1: {core.FormatOldest - 1}, core.FormatOldest: nil} {
		synctest.Test(t, func(t *testing.T) {
			var reported []core.Format
			w := &testTable{format: hello}
			o := w.options()
			o.OlderRelease = func(addr string, format core.Format) {
				if addr == "a:1" {
					reported = append(reported, format)
				}
			}
			transport, err := New(o)
			if err != nil {
				t.Fatal(err)
			}
			defer transport.Close()
			transport.Send("a:1", envelope(1, 1, time.Hour))
			synctest.Wait()
			if !slices.Equal(reported, want) {
				t.Errorf("format %d: the formats %v are reported; want %v", hello, reported, want)
			}
			if want == nil {
				w.requireCounts(t, 1, 0)
				return
			}
			w.requireCounts(t, 0, 1)
			if w.dropped != w.made {
				t.Errorf("format %d: %d of %d links are closed", hello, w.dropped, w.made)
			}
		})
	}
}
