//go:build long || race || simbugs

package library

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

// BenchmarkHTTPBatch reads ordinary and guarded keys in HTTP batches of several sizes, on three nodes over loopback. An operation is one key.
func BenchmarkHTTPBatch(b *testing.B) {
	const keys = 100
	testnode.UseSockets(b, "it measures real time")
	nodes := benchCluster(b, "memory")
	n := nodes[0]
	benchPutMany(b, n, keys)
	for i := range int64(keys) {
		if _, err := n.Guarded(benchKey(i)).Put(b.Context(), benchValue); err != nil {
			b.Fatal(err)
		}
	}
	for _, kind := range []struct{ name, fields string }{{"ordinary", ""}, {"guarded", `,"db":1`}} {
		for _, size := range []int{1, 10, keys} {
			var gets []string
			for i := range int64(size) {
				gets = append(gets, fmt.Sprintf(`{"op":"get","key":%q%s}`, benchKey(i), kind.fields))
			}
			body := `{"requests":[` + strings.Join(gets, ",") + `]}`
			b.Run(fmt.Sprint(kind.name, "/", size), func(b *testing.B) {
				b.ReportAllocs()
				for read := 0; read < b.N; read += size {
					postBenchBatch(b, n.Addr(), body)
				}
			})
		}
	}
	http.DefaultClient.CloseIdleConnections()
	for _, n := range nodes {
		if err := n.Stop(); err != nil {
			b.Fatal(err)
		}
	}
}

func postBenchBatch(b *testing.B, addr, body string) {
	request, err := http.NewRequestWithContext(b.Context(), http.MethodPost, "http://"+addr+"/v1/batch", strings.NewReader(body))
	if err != nil {
		b.Fatal(err)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		b.Fatal(err)
	}
	defer func() { _ = response.Body.Close() }()
	if answer, err := io.ReadAll(response.Body); err != nil || bytes.Contains(answer, []byte(`"error"`)) {
		b.Fatalf("the answer is %.200s; %v", answer, err)
	}
}
