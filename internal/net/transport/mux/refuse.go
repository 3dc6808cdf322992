package mux

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

const (
	// noTLS is the error for a client without TLS.
	noTLS = "this node requires TLS; connect with TLS and the cluster's CA (redis-cli --tls --cacert ca.pem, " +
		"curl --cacert ca.pem https://HOST:PORT), or start the nodes with plain-clients"

	// maxRefusedBytes limits what is read from such a client.
	maxRefusedBytes = 1 << 20
)

// refusePlain tells a Redis or HTTP client that it needs TLS. head has the bytes that were read. Other protocols have no
// way to say so before their handshake, and a peer would take an HTTP answer for that of an old release.
func (m *Mux) refusePlain(c net.Conn, head []byte, to *listener) {
	if to == m.http2 || to == m.frames || to == m.clientFrames || bytes.HasPrefix(head, []byte(peerHead)) {
		return
	}
	if c.SetDeadline(time.Now().Add(detectTimeout)) != nil {
		return
	}
	in := bufio.NewReader(io.LimitReader(io.MultiReader(bytes.NewReader(head), c), maxRefusedBytes))
	if to == m.http1 {
		refuseHTTP(c, in)
	} else {
		refuseRedis(c, in)
	}
}

// refuseRedis answers each command with the error. Libraries ignore errors of the commands with which they begin, so
// after a single error they would report only a closed connection.
func refuseRedis(c net.Conn, in *bufio.Reader) {
	for first := true; ; first = false {
		line, err := in.ReadSlice('\n')
		if first || bytes.HasPrefix(line, []byte(redisArray)) {
			if _, err := io.WriteString(c, "-ERR "+noTLS+"\r\n"); err != nil {
				return
			}
		}
		if err != nil && len(line) < in.Size() { // otherwise the line is only longer than the buffer
			return
		}
	}
}

// refuseHTTP answers a request with the error, in the format of the HTTP API.
func refuseHTTP(c net.Conn, in *bufio.Reader) {
	code := contract.CodeInvalidRequest.Info()
	body := fmt.Sprintf(`{"error":{"code":%q,"message":%q,"request_id":%q}}`+"\n", code.Name, noTLS, rand.Text())
	answer := http.Response{
		StatusCode: code.HTTPStatus, ProtoMajor: 1, ProtoMinor: 1, Close: true,
		Header: http.Header{"Content-Type": {"application/json"}, "Upgrade": {"TLS/1.3"}},
		Body:   io.NopCloser(strings.NewReader(body)), ContentLength: int64(len(body)),
	}
	if answer.Write(c) == nil {
		// Closing with unread data would reset the connection, and the client could lose the answer.
		_, _ = io.Copy(io.Discard, in)
	}
}
