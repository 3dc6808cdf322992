package wholenode

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/net/transport/mux"
	"github.com/dynamo-kv/dynamo/internal/server/httpapi"
)

const (
	// monitorClients and monitorSilent limit the connections of probes and scrapers. When there
	// are more, idle ones are closed, so a client that opens many cannot keep out a probe.
	monitorClients = 32
	monitorSilent  = 16
	// monitorGrace limits the time for the last answers.
	monitorGrace = time.Second
)

// monitor serves probes and scrapers on an address of their own, without TLS. It starts before the
// storage is open and ends after all other parts, so it also says that a node starts or stops. A
// restart of the parts does not affect it.
type monitor struct {
	addr    string   // host:port on which it listens
	mux     *mux.Mux // limits the connections
	http    *http.Server
	serving sync.WaitGroup
}

// startMonitor returns nil if there is no address for monitoring.
func (s *Service) startMonitor() (*monitor, error) {
	if s.options.MonitorAddr == "" {
		return nil, nil
	}
	listener, err := s.listen(s.options.MonitorAddr)
	if err != nil {
		return nil, fmt.Errorf("the monitoring address: %w", err)
	}
	routes := s.monitorRoutes()
	routes["/health"] = http.HandlerFunc(s.health)
	m := &monitor{
		addr: listener.Addr().String(),
		// Its warnings have advice for the address of clients.
		mux:  mux.New(listener, mux.Limits{Clients: monitorClients, Silent: monitorSilent}, slog.New(slog.DiscardHandler)),
		http: httpapi.NewMonitor(routes, s.options.IdleTimeout, s.logger),
	}
	m.http.ConnState = m.mux.ConnState
	for _, other := range []net.Listener{m.mux.HTTP2(), m.mux.Frames(), m.mux.ClientFrames(), m.mux.Redis()} {
		_ = other.Close() // closes the connections with other protocols
	}
	m.serving.Go(func() {
		if err := m.http.Serve(m.mux.HTTP1()); !errors.Is(err, http.ErrServerClosed) {
			s.logger.Error("the monitoring address has failed", "addr", m.addr, "error", err)
		}
	})
	s.logger.Info("probes and scrapers are served", "addr", m.addr)
	return m, nil
}

// stop closes the address. It does nothing if there is none.
func (m *monitor) stop() error {
	if m == nil {
		return nil
	}
	m.mux.StopAccepting()
	ctx, cancel := context.WithTimeout(context.Background(), monitorGrace)
	defer cancel()
	if m.http.Shutdown(ctx) != nil {
		_ = m.http.Close() // cuts the connections that are left
	}
	err := m.mux.Close()
	m.serving.Wait()
	return err
}

// working returns an error if the process must be restarted, because it no longer works.
func (s *Service) working(ctx context.Context) error {
	if err := s.Err(); err != nil {
		return fmt.Errorf("the node has failed and is stopping: %w", err)
	}
	if p := s.parts.Load(); p != nil {
		return p.Runtime.Working(ctx)
	}
	return nil // it is opening its storage
}

// health answers like the node's main address.
func (s *Service) health(w http.ResponseWriter, r *http.Request) {
	if p := s.parts.Load(); p != nil {
		p.http.ServeHTTP(w, r)
		return
	}
	httpapi.Opening(string(s.id)).ServeHTTP(w, r)
}
