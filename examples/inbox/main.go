package main

import (
	"context"
	_ "embed"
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

	"golang.org/x/sync/errgroup"

	"github.com/dynamo-kv/dynamo/examples/internal/twosites"
)

//go:embed page.html
var pageText string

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
	return twosites.Run(ctx, func(c *twosites.Cluster) error {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", addr)
		if err != nil {
			return err
		}
		inboxes := map[string]*inbox{"eu": {rows: c.EU.Collection("inbox/ada")}, "us": {rows: c.US.Collection("inbox/ada")}}
		server := http.Server{Handler: newPage(c, inboxes), ReadHeaderTimeout: 10 * time.Second}
		all, ctx := errgroup.WithContext(ctx)
		for _, b := range inboxes {
			all.Go(func() error { return b.follow(ctx) })
		}
		context.AfterFunc(ctx, func() { _ = server.Close() })
		ready("http://" + listener.Addr().String())
		if err := server.Serve(listener); ctx.Err() == nil {
			return err
		}
		return all.Wait()
	})
}

// newPage returns the handler of the page. It has a frame for each datacentre, which loads again each second.
func newPage(c *twosites.Cluster, inboxes map[string]*inbox) http.Handler {
	page, mux := template.Must(template.New("page").Parse(pageText)), http.NewServeMux()
	var cut atomic.Bool
	mux.HandleFunc("GET /{$}", func(w http.ResponseWriter, _ *http.Request) {
		_ = page.Execute(w, map[string]any{"Cut": cut.Load(), "Inboxes": inboxes}) // fails only if the browser has left
	})
	mux.HandleFunc("POST /link", func(w http.ResponseWriter, r *http.Request) {
		if cut.Store(r.FormValue("state") == "cut"); cut.Load() {
			c.Cut()
		} else {
			c.Restore()
		}
		http.Redirect(w, r, "/", http.StatusSeeOther)
	})
	for site, b := range inboxes {
		mux.HandleFunc("GET /"+site, func(w http.ResponseWriter, _ *http.Request) { _ = page.ExecuteTemplate(w, "inbox", b.list()) })
		mux.HandleFunc("POST /"+site, func(w http.ResponseWriter, r *http.Request) {
			var err error
			if row := r.FormValue("delete"); row != "" {
				err = b.remove(r.Context(), row)
			} else {
				err = b.send(r.Context(), site+": "+r.FormValue("text"))
			}
			if err != nil {
				http.Error(w, err.Error(), http.StatusServiceUnavailable)
				return
			}
			http.Redirect(w, r, "/", http.StatusSeeOther)
		})
	}
	return http.MaxBytesHandler(http.NewCrossOriginProtection().Handler(mux), 64<<10)
}
