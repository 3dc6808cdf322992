package httpjson

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Hello is the first response of a node on each connection. It shows the caller that the
// node is alive and knows this protocol, before the caller sends anything else.
type Hello struct {
	Node     string `json:"node"`
	Protocol int    `json:"protocol"`
	// Format is the newest format that the node reads. Release 0.1 sends none.
	Format core.Format `json:"format,omitempty"`
}

// protocol is the version of POST /rpc/envelopes.
const protocol = 1

// checkAddr returns an error unless the address is a host and a port. Addresses come from
// gossip, so any node may have made them up.
func checkAddr(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 || host == "" {
		return fmt.Errorf("the address is %q; it must be host:port", addr)
	}
	return nil
}

// checkHello returns the hello in a response.
func checkHello(res *http.Response, body []byte) (Hello, error) {
	if res.StatusCode != http.StatusOK || res.Close {
		return Hello{}, fmt.Errorf("the peer answered %s with %s; it must answer with its hello and keep the connection open", HelloPath, res.Status)
	}
	var hello Hello
	if err := json.Unmarshal(body, &hello); err != nil {
		return Hello{}, fmt.Errorf("malformed hello: %w", err)
	}
	if _, err := id.ParseNode(hello.Node); err != nil {
		return Hello{}, fmt.Errorf("malformed hello: %w", err)
	}
	if hello.Protocol < protocol {
		return Hello{}, fmt.Errorf("node %s has version %d of the protocol; it must be at least %d", hello.Node, hello.Protocol, protocol)
	}
	return hello, nil
}
