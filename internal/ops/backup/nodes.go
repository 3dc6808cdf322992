package backup

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

const (
	// maxNodes limits the nodes that get requests. More would not make a single file faster.
	maxNodes = 32
	// silence is the time without data after which a connection is closed. Nodes answer earlier.
	silence = 90 * time.Second
	// dialTimeout limits the time for a new connection.
	dialTimeout = 10 * time.Second
	// maxError limits the body of an error, in bytes.
	maxError = 64 << 10
)

// Nodes are the nodes of a cluster that a command uses.
type Nodes struct {
	client *nodehttp.Client
	all    []*node
	// These fields are from the status with which the command began.
	cluster        string
	datacentre     string // empty if all nodes share one set of replicas
	highestVersion uint64
	format         core.Format // on which the members have agreed; 0: an older release does not tell
	Database0      nodestatus.RedisDatabase0

	// Partial lets a backup or an export accept partitions of which too few filled owners answer.
	Partial bool

	mu  sync.Mutex // held while say runs
	say func(string)

	succeeded atomic.Int64 // time of the latest success, in Unix nanoseconds
}

// node is one of them.
type node struct {
	addr string
	// avoid is the time until which other nodes are preferred, in Unix nanoseconds.
	avoid atomic.Int64
	// failing is set while all requests fail, so that the user gets one line about it.
	failing atomic.Bool
}

// NewNodes returns the nodes that one of them knows. addr is the address of that one, which may differ
// from the one that it has in the cluster. o has the TLS and the user of the client.
// say gets lines for the user.
//
// It leaves out datacentres with other replicas, because they may lack writes that this one has acknowledged.
func NewNodes(st *nodestatus.Status, addr string, o nodehttp.Options, say func(string)) *Nodes {
	o.IdlePerNode, o.Silence = max(readersPerNode, writersPerNode), silence
	if o.Dial == nil {
		o.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
			return (&net.Dialer{Timeout: dialTimeout}).DialContext(ctx, "tcp", addr)
		}
	}
	n := &Nodes{
		client: nodehttp.New(o), all: []*node{{addr: addr}}, say: say,
		cluster: st.Cluster, datacentre: st.Home(), highestVersion: highestVersionOf(st), Database0: st.RedisDatabase0,
		format: core.Format(st.MessageFormat),
	}
	for _, m := range st.Members {
		// A node that is joining has no partitions yet, but will soon.
		usable := m.Status != "dead" && m.State != "left" && m.State != "spare"
		local := n.datacentre == "" || m.Home() == n.datacentre
		if m.ID != st.Node && usable && local && len(n.all) < maxNodes {
			n.all = append(n.all, &node{addr: m.Address})
		}
	}
	return n
}

// Close closes all connections.
func (n *Nodes) Close() { n.client.Close() }

// tell gives a line to the user.
func (n *Nodes) tell(line string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.say(line)
}

// answerError is the error that a node has answered with.
type answerError struct{ addr, code, message string }

func (e *answerError) Error() string { return e.addr + ": " + e.message }

// ask sends a request to a node. prefix is that of all its keys. The caller closes the body of the answer.
func (n *Nodes) ask(ctx context.Context, addr, path string, query url.Values, prefix, body []byte) (*http.Response, error) {
	header := map[string]string{FormatHeader: strconv.Itoa(formatGuardedZero), PrefixHeader: url.PathEscape(string(prefix))}
	if n.Partial {
		header[PartialHeader] = "true"
	}
	r := &nodehttp.Request{Addr: addr, Path: path, Query: query.Encode(), Header: header, Body: body}
	if body != nil {
		r.Method = http.MethodPost
	}
	resp, err := n.client.Open(ctx, r)
	if err != nil {
		if o, ok := errors.AsType[*net.OpError](err); ok {
			err = o.Err // without the addresses
		}
		return nil, fmt.Errorf("%s: %w", addr, err)
	}
	if resp.StatusCode == http.StatusOK {
		return resp, nil
	}
	a, err := nodehttp.Read(resp, maxError)
	switch f := a.Failure(); {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", addr, err)
	case f.Code == "":
		return nil, &answerError{addr, "", fmt.Sprintf("the answer has the status %d and no reason", a.Status)}
	case f.Code == contract.CodeNoMajority.String():
		return nil, &answerError{addr, f.Code, f.Message + "; use --skip-guarded to leave guarded keys out"}
	default:
		return nil, &answerError{addr, f.Code, f.Message}
	}
}
