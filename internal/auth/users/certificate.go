package users

import (
	"net"

	"github.com/dynamo-kv/dynamo/internal/auth/certs"
)

// NameOf returns the name in the client certificate of a connection, if TLS has verified one.
func NameOf(c net.Conn) string {
	state := certs.StateOf(c)
	if state == nil || len(state.VerifiedChains) == 0 {
		return ""
	}
	return state.PeerCertificates[0].Subject.CommonName
}
