package client

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// Config configures a client. Start with [DefaultConfig] and change what you need. A zero
// field means zero, not the default.
type Config struct {
	// Timeout is the time limit of a request that does not set its own: 1 ms to 60 s. The
	// write of a value above 64 KiB has one more second for each MiB, but not an Update.
	Timeout time.Duration
	// AttemptTimeout is the time that a node has to answer before the client also asks the
	// next one: 1 ms to 60 s. The write of a value above 64 KiB has one more second
	// for each MiB. The node does not begin a write after this time. It should be longer than the peer timeout of the nodes, which is 300 ms by
	// default.
	AttemptTimeout time.Duration
	// Datacentre is the datacentre whose nodes the client prefers, if each datacentre has its own copies
	// of the keys. Empty means that of the first node that answers New. The client uses another one only
	// while no node of this one can be reached.
	Datacentre string
	// Connections is the number of connections to each node that is used: 1 to 16. One is
	// cheapest. With more, large values delay other requests less.
	// Watches and reads that wait share one further connection.
	Connections int
	// TLS encrypts all connections. It says which certificate authorities the client trusts
	// and which certificate it presents. A node's certificate must be valid for the host of
	// its address. nil means no TLS. New copies it.
	TLS *tls.Config
	// User and Secret say who the client is, if the nodes have users (--users). A client certificate in TLS can say it
	// instead. Without TLS and Dial, the client sends a secret only within this machine.
	User, Secret string
	// Dial connects to the address of a node. nil means TCP. With TLS, the client encrypts
	// the connection that Dial returns.
	Dial func(ctx context.Context, addr string) (net.Conn, error)
	// Logger receives the client's log. nil means no log.
	Logger *slog.Logger
}

// The limits of a timeout are those of the nodes.
const (
	minTimeout = contract.MinTimeout
	maxTimeout = contract.MaxTimeout
)

// maxDatacentreBytes is the limit of the nodes for the name of a datacentre.
const maxDatacentreBytes = 64

// maxConnections is the limit of Config.Connections.
const maxConnections = 16

// DefaultConfig returns the configuration that New uses for nil.
func DefaultConfig() *Config {
	return &Config{Timeout: 2 * time.Second, AttemptTimeout: 500 * time.Millisecond, Connections: 1}
}

// Validate returns nil, or an error that wraps ErrInvalidConfig and lists every fault.
func (c *Config) Validate() error {
	if c == nil {
		return fmt.Errorf("%w: the Config is nil; begin with DefaultConfig", ErrInvalidConfig)
	}
	return c.check(nil)
}

// check adds the faults of the configuration to the given ones and returns all of them as
// one error.
func (c *Config) check(faults []error) error {
	duration := func(name string, d, usual time.Duration) {
		if d < minTimeout || d > maxTimeout {
			faults = append(faults, fmt.Errorf("%s is %v; it must be between %v and %v; %v suits most programs", name, d, minTimeout, maxTimeout, usual))
		}
	}
	usual := DefaultConfig()
	duration("Timeout", c.Timeout, usual.Timeout)
	duration("AttemptTimeout", c.AttemptTimeout, usual.AttemptTimeout)
	if c.Connections < 1 || c.Connections > maxConnections {
		faults = append(faults, fmt.Errorf("%s is %d; it must be between 1 and %d; 1 suits most programs", "Connections", c.Connections, maxConnections))
	}
	if len(c.Datacentre) > maxDatacentreBytes || !utf8.ValidString(c.Datacentre) {
		faults = append(faults, fmt.Errorf("%s is %.80q; it must have up to %d bytes of UTF-8, like --datacentre of the nodes", "Datacentre", c.Datacentre, maxDatacentreBytes))
	}
	if (c.User == "") != (c.Secret == "") || strings.Contains(c.User, ":") {
		faults = append(faults, errors.New("the User must be a user name, without a colon, and come with its Secret")) // it may be NAME:SECRET
	}
	if len(faults) == 0 {
		return nil
	}
	return fmt.Errorf("%w: %w", ErrInvalidConfig, errors.Join(faults...))
}

// credentials returns what the client says about itself.
func (c *Config) credentials() credentials.Credentials {
	return credentials.Credentials{Name: c.User, Secret: c.Secret}
}

// checkPath returns an error if others could read the secret on its way to a node. Dial may encrypt by itself.
func (c *Config) checkPath(addr string) error {
	return c.credentials().CheckPath(addr, c.TLS != nil || c.Dial != nil)
}

// checkAddrs returns the faults of the addresses given to New.
func (c *Config) checkAddrs(addrs []string) (faults []error) {
	if len(addrs) == 0 {
		faults = append(faults, errors.New("there are no addresses; pass the address of at least one node of the cluster"))
	}
	if slices.ContainsFunc(addrs, credentials.InAddress) { // the other errors would show the password
		return append(faults, errors.New("an address has a user name or password; it must be host:port, and the Config has the credentials"))
	}
	for _, addr := range addrs {
		if host, port, err := net.SplitHostPort(addr); err != nil || host == "" || port == "" {
			faults = append(faults, fmt.Errorf("the address %q is invalid; it must be host:port, such as 10.0.0.1:7171", addr))
		} else if err := c.checkPath(addr); err != nil {
			faults = append(faults, err)
		}
	}
	return faults
}
