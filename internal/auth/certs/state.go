package certs

import (
	"context"
	"crypto/tls"
	"net"

	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/peer"
)

// StateOf returns the TLS state of a connection, or nil if it has no TLS. The handshake must be
// complete. StateOf finds the TLS connection below others that have the method NetConn.
func StateOf(c net.Conn) *tls.ConnectionState {
	for {
		if secure, ok := c.(*tls.Conn); ok {
			state := secure.ConnectionState()
			return &state
		}
		outer, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return nil
		}
		c = outer.NetConn()
	}
}

// stateKey is the context key for the TLS state of an HTTP connection.
type stateKey struct{}

// WithState returns a context with the TLS state of a connection. An HTTP server calls it for each
// connection (ConnContext), because the server only knows the state of a *tls.Conn.
func WithState(ctx context.Context, c net.Conn) context.Context {
	if state := StateOf(c); state != nil {
		return context.WithValue(ctx, stateKey{}, state)
	}
	return ctx
}

// State returns the TLS state of the connection on which a request has come, over HTTP or gRPC. It
// returns nil if the connection has no TLS. For other connections, such as those with frames, use
// StateOf.
func State(ctx context.Context) *tls.ConnectionState {
	if state, ok := ctx.Value(stateKey{}).(*tls.ConnectionState); ok {
		return state
	}
	if p, ok := peer.FromContext(ctx); ok {
		if info, ok := p.AuthInfo.(credentials.TLSInfo); ok {
			return &info.State
		}
	}
	return nil
}

// reporting are credentials for gRPC connections that already have TLS, or need none.
type reporting struct {
	credentials.TransportCredentials
}

// Reporting returns credentials that encrypt nothing. They tell gRPC the TLS state that a connection
// has, so that State finds it.
func Reporting() credentials.TransportCredentials { return reporting{insecure.NewCredentials()} }

// ClientHandshake implements credentials.TransportCredentials.
func (r reporting) ClientHandshake(ctx context.Context, authority string, c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if state := StateOf(c); state != nil {
		return c, infoOf(state), nil
	}
	return r.TransportCredentials.ClientHandshake(ctx, authority, c)
}

// ServerHandshake implements credentials.TransportCredentials.
func (r reporting) ServerHandshake(c net.Conn) (net.Conn, credentials.AuthInfo, error) {
	if state := StateOf(c); state != nil {
		return c, infoOf(state), nil
	}
	return r.TransportCredentials.ServerHandshake(c)
}

// Clone implements credentials.TransportCredentials.
func (r reporting) Clone() credentials.TransportCredentials { return r }

func infoOf(state *tls.ConnectionState) credentials.TLSInfo {
	return credentials.TLSInfo{State: *state, SecurityLevel: credentials.PrivacyAndIntegrity}
}
