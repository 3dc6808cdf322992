// Package wholenode runs a node in this process: its storage, its runtime, its connections to peers
// and its servers for clients. All of them share one listener.
//
// If a node finds that its disk is an old copy, the Service starts it again with new data, and the
// calls that wait for the node go on.
package wholenode

import (
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"time"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/host/tracing"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Options of a Service. The caller checks them.
type Options struct {
	Addr      string   // host:port to listen on; port 0 means any free port
	Advertise string   // host:port at which others reach the node; if empty, Addr
	Seeds     []string // addresses of members of the cluster to join
	Users     string   // file with the users who may use the node; empty: everybody may

	// Storage, Runtime and Tracing have what the configuration says. New and Start set the other
	// fields. Tracing is off if it has no endpoint.
	Storage storage.Options
	Runtime runtime.Options
	Tracing tracing.Options

	Limits      rules.Limits  // of requests; New sets Replicas and Partitions
	MaxClients  int           // limit of client connections; 0 means what the open files allow
	IdleTimeout time.Duration // of HTTP connections
	Origins     []string      // whose pages may use HTTP in a browser
	Hosts       []string      // further names by which browsers may reach the node
	Console     bool          // serve the console, and keep the history that it shows
	RedisAddr   string        // additional host:port for clients of Redis; empty: none
	MonitorAddr string        // host:port that serves only monitoring, without TLS; empty: none
	StopDelay   time.Duration // for which Stop still answers clients
	Transport   string        // protocol for messages to peers: tcp, grpc or http
	TLS         *tls.Config   // without it and without CertFiles, connections are not encrypted
	CertFiles   certs.Files   // in place of TLS
	PeerRule    certs.Rule    // which connections nodes may use between each other

	SecretFile   string // has the cluster secret, in place of TLS and CertFiles; empty: none
	PlainClients bool   // clients on other machines need no TLS
	Open         bool   // strangers on other machines can use the node, so it warns

	RequestMemory int64 // bytes for the requests of all clients; 0: see rules.NewBudget

	RedisAdvertise  string             // host:port that Sentinel names for this node; if empty, it follows from RedisAddr and Advertise
	SentinelAddr    string             // host:port of the Sentinel port; empty: none
	MasterAliases   []string           // further names for the node of mymaster
	LocalConditions bool               // see redis.Options
	RedisUnordered  []kvstore.Database // see redis.Options.Unordered

	MeasureSpace bool            // refuse writes if the storage is full
	Buckets      []time.Duration // bounds of histograms; without them there are no metrics
	Logger       *slog.Logger    // nil discards the log

	// Listen and Dial replace the network. nil means TCP.
	Listen func(addr string) (net.Listener, error)
	Dial   func(ctx context.Context, addr string) (net.Conn, error)
}

// windowShare is the number of gRPC streams whose unread data together has as many bytes as the budget for requests.
const windowShare = 256

// streamWindow returns the bytes that a gRPC stream may send before the node reads them. 0 means the default. gRPC buffers
// these bytes for a client that waits for memory, and the budget cannot count them.
func (o *Options) streamWindow() int64 {
	if o.Transport == "grpc" { // peers have the same window, and a small one would slow them down
		return 0
	}
	return o.RequestMemory / windowShare
}
