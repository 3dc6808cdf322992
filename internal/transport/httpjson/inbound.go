package httpjson

import (
	"fmt"
	"net/http"

	"github.com/dynamo-kv/dynamo/internal/certs"
	"github.com/dynamo-kv/dynamo/internal/core"
	"github.com/dynamo-kv/dynamo/internal/transport/wire"
)

// The paths for the messages between nodes.
const (
	HelloPath     = "/rpc/hello"
	EnvelopesPath = "/rpc/envelopes"
)

// EnvelopesReply is the response to a batch. It has the numbers of delivered envelopes and
// of those whose kinds only newer nodes know.
type EnvelopesReply struct {
	Delivered int    `json:"delivered"`
	Unknown   int    `json:"unknown,omitempty"`
	Part      string `json:"part,omitempty"` // PartTaken or PartRefused, for a part
	Error     string `json:"error,omitempty"`
}

// The results for a part of a large message. If a part is refused, the message is dropped.
const (
	PartTaken   = "taken"
	PartRefused = "refused"
)

// Routes returns the handlers for peers, by path.
func (t *Transport) Routes() map[string]http.Handler {
	return map[string]http.Handler{
		HelloPath:     http.HandlerFunc(t.hello),
		EnvelopesPath: http.HandlerFunc(t.envelopes),
	}
}

// hello sends the hello to a new connection.
func (t *Transport) hello(w http.ResponseWriter, r *http.Request) {
	if !CheckMethod(w, r, http.MethodGet, t.fail) {
		return
	}
	Write(w, http.StatusOK, Hello{Node: string(t.self), Protocol: protocol, Format: core.FormatNewest}, t.logger)
}

// envelopes receives a batch.
func (t *Transport) envelopes(w http.ResponseWriter, r *http.Request) {
	if !CheckMethod(w, r, http.MethodPost, t.fail) {
		return
	}
	if !t.beginBatch() {
		t.fail(w, http.StatusServiceUnavailable, "this node is stopping")
		return
	}
	defer t.inbound.Done()
	raw, release, ok := t.bodies.Read(w, r, wire.MaxJSONBytes, t.fail)
	if !ok {
		return
	}
	defer release()
	if since, ok := r.Context().Value(connected{}).(uint64); !ok || since != t.pauses.Now() {
		w.Header().Set("Connection", "close")
		t.fail(w, http.StatusServiceUnavailable, fmt.Sprintf("node %s was suspended since you connected; connect again", t.self))
		return
	}
	reply, err := t.receive(raw, SendersOf(r.Context()))
	status := http.StatusOK
	if err != nil {
		if t.malformed.Due() {
			t.logger.Warn("malformed batch from peer", "from", r.RemoteAddr, "error", err)
		}
		status, reply.Error = http.StatusBadRequest, err.Error()
	}
	Write(w, status, reply, t.logger)
}

// receive delivers the envelopes of a batch, or processes a part. The batch must be from one of the
// senders.
func (t *Transport) receive(raw []byte, senders certs.Nodes) (EnvelopesReply, error) {
	defer t.handler.Process()
	d := wire.Decoder{Senders: senders}
	now := t.mono()
	r, err := d.DecodeJSON(now, raw, t.handler.Deliver)
	fate := ""
	if p := r.Part; p != nil {
		var refused error
		r, refused, err = t.large.Receive(now, &d, p, t.handler.Deliver)
		fate = PartTaken
		if refused != nil {
			fate = PartRefused
			if t.refused.Due() {
				t.logger.Warn("large message refused", "peer", p.From, "error", refused)
			}
		}
	}
	t.count.Received(r.Delivered, r.Unknown, len(raw), err)
	return EnvelopesReply{Delivered: r.Delivered, Unknown: r.Unknown, Part: fate}, err
}
