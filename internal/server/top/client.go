package top

import (
	"context"
	"net"
	"strings"
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// The values of Client.Interface.
const (
	HTTP    = "http"
	GRPC    = "grpc"
	Frames  = "frames"
	Redis   = "redis"
	Library = "library"
	Backup  = "backup"
	Restore = "restore"
	Console = "console"
)

// maxNameBytes limits the name that a client has chosen.
const maxNameBytes = 64

// Client is the sender of a request.
type Client struct {
	Interface string `json:"interface"`         // http, grpc, frames, redis, library, backup, restore or console
	Address   string `json:"address,omitempty"` // its host; in a slow request with the port
	User      string `json:"user,omitempty"`
	Name      string `json:"name,omitempty"` // from Redis' CLIENT SETNAME, or the first word of an HTTP client's user agent
}

// HideFrom leaves only the interface of a client that belongs to another user. Servers call it for users without the right admin,
// who may not see these clients in CLIENT LIST either.
func (c *Client) HideFrom(user string) {
	if c.User != "" && c.User != user {
		*c = Client{Interface: c.Interface, Name: "(hidden)"}
	}
}

// Sender is a Client whose name in the tables is prepared. It is immutable.
type Sender struct {
	Client
	id         []byte // the fields without the port, with idSeparator between them
	connection clientop.Connection
}

// Connection returns the connection of the client, or 0 if s is nil.
func (s *Sender) Connection() clientop.Connection {
	if s == nil {
		return 0
	}
	return s.connection
}

// idSeparator cannot be part of an address or of the name of a user.
const idSeparator = "\x00"

// NewSender returns the Sender for a client.
func NewSender(c Client) *Sender {
	c.Name = strings.Clone(c.Name[:min(len(c.Name), maxNameBytes)]) // the log must not keep the memory of a long header

	// A program has many connections, and may open a new one for each request. With their ports, none of them would stand out.
	host, _, err := net.SplitHostPort(c.Address)
	if err != nil {
		host = c.Address
	}
	return &Sender{
		Client: c, id: []byte(c.Interface + idSeparator + host + idSeparator + c.User + idSeparator + c.Name),
		connection: clientop.Connection(ring.Hash([]byte(c.Interface + c.Address))), // all calls of gRPC on one connection get the same
	}
}

// clientOf returns the client that has a name in a table.
func clientOf(n name) Client {
	fields := strings.SplitN(n.text, idSeparator, 4)
	return Client{Interface: fields[0], Address: fields[1], User: fields[2], Name: fields[3]}
}

// senderKey is the context key for an *atomic.Pointer[Sender].
type senderKey struct{}

// WithClient returns the context of a connection or a call, whose requests count for a client.
func WithClient(ctx context.Context, c Client) context.Context {
	sender := new(atomic.Pointer[Sender])
	sender.Store(NewSender(c))
	return context.WithValue(ctx, senderKey{}, sender)
}

// SetClient replaces the client in a context of WithClient, because a connection can change its user. It allocates nothing if the
// client stays the same.
func SetClient(ctx context.Context, c Client) {
	if sender, ok := ctx.Value(senderKey{}).(*atomic.Pointer[Sender]); ok && sender.Load().Client != c {
		sender.Store(NewSender(c))
	}
}

// SenderOf returns the sender in a context, or nil.
func SenderOf(ctx context.Context) *Sender {
	if sender, ok := ctx.Value(senderKey{}).(*atomic.Pointer[Sender]); ok {
		return sender.Load()
	}
	return nil
}
