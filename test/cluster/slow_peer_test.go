//go:build long

package cluster

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
)

// TestStoppedPeerDelaysNoRequest stops one of three nodes with SIGSTOP, so that its connections
// stay open. All requests must succeed within 30 s. The timeout for calls to peers is 60 s, so a
// request that waited for the stopped node would fail with status 504.
func TestStoppedPeerDelaysNoRequest(t *testing.T) {
	t.Parallel()
	const requests = 1000
	nodes := startNodes(t, 3, "--peer-timeout", "60s", "--gossip-interval", "10s", "--layout-delay", "0s", "--engine", "memory", "--anti-entropy-interval", "0s")
	value := strings.Repeat("v", 1000)
	stopped := nodes[2]
	suspendAll(t, nodes[2:])
	each(t, requests, func(i int) error {
		key, p := fmt.Sprint("key-", i), nodes[i%2]
		code, body, err := p.put(key, value, "?overwrite=true&timeout=30s")
		if err == nil && code != http.StatusNoContent {
			err = fmt.Errorf("put through %s: %d %s", p.ID, code, body)
		}
		if err != nil {
			return err
		}
		code, body, _, err = nodes[(i+1)%2].get(key, "?timeout=30s")
		if err == nil && (code != http.StatusOK || body != value) {
			err = fmt.Errorf("get through %s: %d %.100s", p.ID, code, body)
		}
		return err
	})
	resumeAll(t, nodes[2:])
	until(t, "the stopped node to return the latest value", func() error {
		code, body, _, err := stopped.get(fmt.Sprint("key-", requests-1), "?timeout=30s")
		if err != nil {
			return err
		}
		return unless(code == http.StatusOK && body == value, "status %d: %.100s", code, body)
	})
}
