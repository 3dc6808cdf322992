package serve

import (
	"errors"
	"net"
	"net/http"
	"net/http/pprof"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
)

// debugHeaderTimeout limits the time for the header of a debug request.
const debugHeaderTimeout = 5 * time.Second

// debugServer serves /debug/pprof on a listener of its own, because clients of the node
// must not see profiles or cause their costs. It is part of the command and not of the
// library, since a program that embeds a node has its own server. nil is a server that is
// off.
type debugServer struct {
	http     *http.Server
	listener net.Listener
	ended    chan struct{}
}

// checkDebugAddr returns an error unless the address is empty or on loopback.
func checkDebugAddr(cmd *cobra.Command, addr string) error {
	if addr != "" && !credentials.IsLoopback(addr) {
		return cli.Usagef(cmd, "debug-addr is %q; it must be host:port on loopback, such as 127.0.0.1:6060, "+
			"because profiles must not be visible on the network", addr)
	}
	return nil
}

// listenDebug starts the server. It returns nil if addr is empty.
func listenDebug(cmd *cobra.Command, addr string) (*debugServer, error) {
	if addr == "" {
		return nil, nil
	}
	if err := checkDebugAddr(cmd, addr); err != nil {
		return nil, err
	}
	var config net.ListenConfig
	l, err := config.Listen(cmd.Context(), "tcp", addr)
	if err != nil {
		return nil, cli.Exitf(cli.ExitNode, "start the debug server: %w", err)
	}
	d := &debugServer{
		http:     &http.Server{Handler: debugHandler(), ReadHeaderTimeout: debugHeaderTimeout},
		listener: l, ended: make(chan struct{}),
	}
	go func() {
		defer close(d.ended)
		if err := d.http.Serve(l); !errors.Is(err, http.ErrServerClosed) {
			cmd.PrintErrf("dynamo: warning: the debug server stopped: %v\n", err)
		}
	}()
	return d, nil
}

// debugHandler serves the profiles. The Host header must name this machine. This refuses
// requests of web pages in a local browser, which have another host name even if it
// resolves to this machine.
func debugHandler() http.Handler {
	mux := http.NewServeMux()
	mux.HandleFunc("/debug/pprof/", pprof.Index)
	mux.HandleFunc("/debug/pprof/cmdline", pprof.Cmdline)
	mux.HandleFunc("/debug/pprof/profile", pprof.Profile)
	mux.HandleFunc("/debug/pprof/symbol", pprof.Symbol)
	mux.HandleFunc("/debug/pprof/trace", pprof.Trace)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Cache-Control", "no-store")
		if !credentials.IsLoopback(r.Host) {
			http.Error(w, "use the address of this machine, such as 127.0.0.1", http.StatusForbidden)
			return
		}
		mux.ServeHTTP(w, r)
	})
}

// printAddr prints the address of the server.
func (d *debugServer) printAddr(cmd *cobra.Command) error {
	if d == nil {
		return nil
	}
	return cli.Printf(cmd, "profiles are at http://%s/debug/pprof/\n", d.listener.Addr())
}

// stop closes the server and waits until it has ended. It cancels running profiles.
func (d *debugServer) stop() {
	if d == nil {
		return
	}
	_ = d.http.Close() // an error does not matter, because the process ends
	<-d.ended
}
