package main

import (
	"context"
	"embed"
	"flag"
	"fmt"
	"html/template"
	"log"
	"net"
	"net/http"
	"os"
	"os/signal"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/examples/internal/twodatacentres"
)

//go:embed page.html page.css page.js
var files embed.FS

func main() {
	addr := flag.String("listen", "127.0.0.1:8080", "address of the page")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, *addr, func(url string) { fmt.Println("open", url) })
	if stop(); err != nil {
		log.Fatal(err)
	}
}

// run serves the page until ctx ends.
func run(ctx context.Context, addr string, ready func(url string)) error {
	return twodatacentres.Run(ctx, func(c *twodatacentres.Cluster) error {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		inboxes := map[string]*inbox{
			"eu": {rows: c.EU.Collection(collection), addr: c.LocalAddr(c.EU)},
			"us": {rows: c.US.Collection(collection), addr: c.LocalAddr(c.US)},
		}
		server := http.Server{Handler: newPage(c, inboxes), ReadHeaderTimeout: 10 * time.Second}
		context.AfterFunc(ctx, func() { _ = server.Close() })
		ready("http://" + listener.Addr().String())
		if err := server.Serve(listener); ctx.Err() == nil {
			return err
		}
		return nil
	})
}

// newPage returns the handler of the page.
func newPage(c *twodatacentres.Cluster, inboxes map[string]*inbox) http.Handler {
	page := template.Must(template.ParseFS(files, "page.html"))
	// Dependencies of the node register /debug/vars, which shows the command line, on http.DefaultServeMux.
	mux := http.NewServeMux()
	var cut atomic.Bool
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		_ = page.Execute(w, map[string]any{"Cut": cut.Load(), "Inboxes": inboxes}) // fails only if the browser has left
	})
	mux.Handle("GET /", http.FileServerFS(files))
	mux.HandleFunc("POST /link", func(w http.ResponseWriter, r *http.Request) {
		if cut.Store(r.FormValue("state") == "cut"); cut.Load() {
			c.Cut()
		} else {
			c.Restore()
		}
		w.WriteHeader(http.StatusNoContent)
	})
	for datacentre, b := range inboxes {
		mux.Handle("GET /"+datacentre, b.events())
		mux.HandleFunc("POST /"+datacentre, func(w http.ResponseWriter, r *http.Request) {
			var err error
			if row := r.FormValue("delete"); row != "" {
				err = b.remove(r.Context(), row)
			} else {
				err = b.send(r.Context(), datacentre+": "+r.FormValue("text"))
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			w.WriteHeader(http.StatusNoContent)
		})
	}
	return http.MaxBytesHandler(http.NewCrossOriginProtection().Handler(mux), 64<<10)
}
