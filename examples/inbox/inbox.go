package main

import (
	"context"
	"crypto/rand"
	"net/http"
	"net/http/httputil"
	"net/url"
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

// collection has the messages. A real program takes the name from the user who has logged in.
const collection = "inbox/ada"

// inbox is a collection of messages. It works with a node and with a client.
type inbox struct {
	rows *store.Collection
	addr string // of a node or a load balancer
}

// send adds a message for a month. Its sort key begins with the time, and the random rest keeps two senders apart.
func (b *inbox) send(ctx context.Context, text string) error {
	row := time.Now().UTC().Format("2006-01-02T15:04:05.000Z") + "/" + rand.Text()
	_, err := b.rows.Put(ctx, row, []byte(text), nil, store.WithTTL(30*24*time.Hour))
	return err
}

// remove deletes a message.
func (b *inbox) remove(ctx context.Context, row string) error {
	_, err := b.rows.Delete(ctx, row, nil, store.Overwrite())
	return err
}

// events passes the request of an EventSource to the node, which sends the messages and then their changes. The browser
// can read nothing else there. If the cluster has users, set the header Authorization here.
func (b *inbox) events() http.Handler {
	return &httputil.ReverseProxy{Rewrite: func(r *httputil.ProxyRequest) {
		r.Out.URL = &url.URL{Scheme: "http", Host: b.addr, Path: "/v1/watch/" + collection}
		r.Out.Host = b.addr
		r.Out.Header = http.Header{"Accept": {"text/event-stream"}, "Last-Event-Id": r.In.Header.Values("Last-Event-ID")}
	}}
}
