// Package credentials has what clients send to say who they are.
package credentials

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strings"
)

// Credentials are the name of a user and the secret that proves it. Without a name there are none.
type Credentials struct{ Name, Secret string }

// Parse returns the credentials in a text such as NAME:SECRET. The error does not have the text, which may be
// a secret.
func Parse(text string) (Credentials, error) {
	name, secret, ok := strings.Cut(text, ":")
	if !ok || name == "" || secret == "" {
		return Credentials{}, errors.New("credentials must be NAME:SECRET")
	}
	return Credentials{name, secret}, nil
}

// Authorization returns the value of the HTTP header with this name. It is empty without credentials.
func (c Credentials) Authorization() string {
	if c.Name == "" {
		return ""
	}
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(c.Name+":"+c.Secret))
}

// CheckPath returns an error if others could read the secret on its way to an address. encrypted says that the
// connection has TLS.
func (c Credentials) CheckPath(addr string, encrypted bool) error {
	if c.Name == "" || encrypted || IsLoopback(addr) {
		return nil
	}
	return fmt.Errorf("without TLS others could read the secret in transit to %s; turn TLS on", addr)
}

// IsLoopback reports whether only this machine can reach an address.
func IsLoopback(addr string) bool {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return false
	}
	ip := net.ParseIP(host)
	return host == "localhost" || ip != nil && ip.IsLoopback()
}

// InAddress reports whether an address, or a list of them, has a user name or password, as a URL may. No message must show such a text.
func InAddress(text string) bool { return strings.Contains(text, "@") }
