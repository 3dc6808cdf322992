//go:build long || race || simbugs

package library

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// hangSyncs blocks all syncs on machine i until the returned function is called.
func (l *lab) hangSyncs(i int) (release func()) {
	released := make(chan struct{})
	l.hosts[i].hung.Store(&released)
	return func() { close(released) }
}

// wantAnswer checks the status of an answer of machine i, and a part of its body.
func (l *lab) wantAnswer(i int, method, path string, status int, text string) {
	l.t.Helper()
	client := nodehttp.New(nodehttp.Options{Dial: l.net.Dialer("client")})
	defer client.Close()
	name := l.hosts[i].name
	path, query, _ := strings.Cut(path, "?")
	a, err := client.Do(l.t.Context(), &nodehttp.Request{Addr: name + ":7171", Method: method, Path: path, Query: query}, 1<<20)
	if err != nil || a.Status != status || !strings.Contains(string(a.Body), text) {
		l.t.Errorf("%s %s at %s: %v, status %d: %.300s; want %d with %q", method, path, name, err, a.Status, a.Body, status, text)
	}
}

// All nodes know that the syncs of one node hang, and no other node may stop until they work again.
func TestVirtualHungDisk(t *testing.T) {
	for _, sync := range []string{dynamo.SyncAlways, dynamo.SyncInterval} {
		t.Run(sync, func(t *testing.T) {
			inLab(t, 3, 1, func(c *dynamo.Config) { c.Sync = sync }, testHungDisk)
		})
	}
}

func testHungDisk(_ *testing.T, l *lab) {
	l.pass(10 * time.Second)
	release := l.hangSyncs(2)
	l.wantAnswer(0, http.MethodPut, "/v1/kv/before", http.StatusNoContent, "")
	l.pass(20 * time.Second)
	l.wantAnswer(2, http.MethodGet, "/health", http.StatusServiceUnavailable, "its disk, which hangs")
	l.wantAnswer(2, http.MethodGet, "/metrics", http.StatusOK, "\ndynamo_storage_disk_hangs 1")
	l.wantAnswer(2, http.MethodPut, "/v1/kv/refused", http.StatusServiceUnavailable, "not_written")
	l.wantAnswer(2, http.MethodPost, "/v1/may-stop?node=n2", http.StatusServiceUnavailable, "its disk, which hangs")
	l.wantAnswer(1, http.MethodPost, "/v1/may-stop?node=n2", http.StatusConflict, "the disk of n3 hangs")
	l.wantAnswer(1, http.MethodPost, "/v1/may-stop?node=n3", http.StatusConflict, "the disk of n3 hangs")
	l.wantAnswer(0, http.MethodGet, "/v1/status", http.StatusOK, "0 more nodes may fail")
	l.wantAnswer(0, http.MethodPut, "/v1/kv/during", http.StatusNoContent, "")
	for i := range l.hosts {
		l.wantAnswer(i, http.MethodGet, "/v1/status", http.StatusOK, `"disk_hangs":true`)
		l.wantAnswer(i, http.MethodGet, "/v1/overview?own=true", http.StatusOK, "the disk of n3 hangs")
	}

	release()
	l.pass(10 * time.Second)
	l.wantAnswer(2, http.MethodGet, "/health", http.StatusOK, "serving")
	l.wantAnswer(2, http.MethodGet, "/metrics", http.StatusOK, "\ndynamo_storage_disk_hangs 0")
	l.wantAnswer(0, http.MethodPut, "/v1/kv/after?w=3&quorum=strict", http.StatusNoContent, "")
	l.wantAnswer(1, http.MethodPost, "/v1/may-stop?node=n2", http.StatusOK, "until")
}

// Stop gives up a disk that hangs, also if the node has not noticed that yet. When the disk answers, the node releases it.
func TestVirtualStopWithHungDisk(t *testing.T) {
	long.Only(t)
	for hungFor, limit := range map[time.Duration]time.Duration{0: 100 * time.Second, 20 * time.Second: 10 * time.Second} {
		t.Run(fmt.Sprint("after ", hungFor), func(t *testing.T) {
			inLab(t, 3, 1, nil, func(t *testing.T, l *lab) {
				l.hosts[2].slow.Store(false)
				time.AfterFunc(hungFor+limit, l.hangSyncs(2))
				l.wantAnswer(0, http.MethodPut, "/v1/kv/k", http.StatusNoContent, "")
				l.pass(hungFor)
				if err := l.hosts[2].node.Stop(); err == nil || !strings.Contains(err.Error(), "disk hangs") {
					t.Errorf("Stop returns %v; want an error about the disk within %v", err, limit)
				}
				l.pass(limit)
				l.start(2)
				testnode.AwaitReady(t, l.hosts[2].node)
			})
		})
	}
}
