package wholenode

import (
	"maps"
	"net/http"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dynamo-kv/dynamo/internal/host/metrics"
	"github.com/dynamo-kv/dynamo/internal/net/transport/httpjson"
	"github.com/dynamo-kv/dynamo/internal/net/transport/mux"
	"github.com/dynamo-kv/dynamo/internal/osutil/openfiles"
	"github.com/dynamo-kv/dynamo/internal/server/debugapi"
	"github.com/dynamo-kv/dynamo/internal/server/httpapi"
)

// Metrics returns a collector of the node's metrics. It has none before Start.
func (s *Service) Metrics() prometheus.Collector { return s.metrics }

// reading returns the present values of all metrics. ok is false if there are none.
func (s *Service) reading() (r *metrics.Reading, ok bool) {
	p := s.parts.Load()
	if p == nil || s.options.Buckets == nil {
		return nil, false
	}
	return &metrics.Reading{
		Now:       time.Now(),
		Status:    p.Runtime.Status(),
		Counters:  p.Runtime.Counters(),
		Queued:    p.Runtime.Queued(),
		Storage:   p.Runtime.StorageStats(),
		Transport: p.Peers.Stats(),
		Build:     metrics.ReadBuild(),
		Process:   metrics.ReadProcess(),
		Users:     s.users.Stats(),
		Waiters:   p.watches.Stats(),
		Buckets:   s.options.Buckets,

		Connections: metrics.Connections(p.Mux.Connections()),
		LogDropped:  s.logDropped(),
		TLS:         s.TLS(),

		UsersUnusable:      s.users.Fault() != "",
		SecretUnusable:     s.describeSecret(time.UTC).Fault != "",
		ClientCertificates: p.Mux.Certificates().FirstToExpire(),
		RedisRefusals:      p.redis.Refusals(),
		Channels:           p.redis.ChannelStats(),
		Blocked:            p.redis.Runner.Blocked(),
		SentinelSwitches:   p.redis.SentinelSwitchCount(),
	}, true
}

// logDropped returns the number of lines that the log handler has dropped, if the handler has a
// method that counts them.
func (s *Service) logDropped() uint64 {
	if h, ok := s.options.Logger.Handler().(interface{ Dropped() uint64 }); ok {
		return h.Dropped()
	}
	return 0
}

// monitorRoutes returns the routes that the address for monitoring has too.
func (s *Service) monitorRoutes() map[string]http.Handler {
	routes := map[string]http.Handler{"/live": httpapi.Live(string(s.id), s.working)}
	if s.options.Buckets != nil {
		routes["/metrics"] = metrics.Handler(s.metrics, s.logger)
	}
	return routes
}

// routes returns the HTTP routes besides those for clients.
func (s *Service) routes(p *Parts) map[string]http.Handler {
	routes := s.monitorRoutes()
	peers := debugapi.NewHandler(p.Runtime, s.logger).Routes()
	maps.Copy(peers, p.Peers.HTTP.Routes())
	for _, path := range httpapi.PeerPaths() {
		peers[path] = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { p.http.ServePeer(w, r) })
	}
	maps.Copy(routes, httpjson.Guard(s.options.PeerRule, peers, s.logger))
	return routes
}

// connectionLimits divides the open files of the process.
func (s *Service) connectionLimits() mux.Limits {
	files, most := openfiles.Limit(), s.options.MaxClients
	l := mux.LimitsFor(files, most)
	if l.Clients < most {
		s.logger.Warn("the process's open file limit allows fewer clients than MaxConnections; raise it",
			"limit", l.Clients, "max_connections", most, "open_files", files)
	}
	return l
}
