package benchmark

import (
	"context"
	"errors"
	"net"

	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/httpkv"
	"github.com/dynamo-kv/dynamo/internal/ops/bench/resp"
)

// The values of --protocol.
const (
	protocolGRPC = "grpc"
	protocolHTTP = "http"
)

// protocolRedis is the protocol of --job.
const protocolRedis = "redis"

// checkSecurity reads the TLS files and the credentials. They apply only to a running cluster.
func (b *benchmark) checkSecurity(f *pflag.FlagSet) (err error) {
	switch {
	case b.self.on && (f.Changed("tls-ca") || f.Changed("tls-cert") || f.Changed("tls-key")):
		return errors.New("the nodes of --self do not use TLS; omit the TLS files")
	case b.self.on: // the environment variables are for other clusters
		return nil
	case b.access.HasTLS() && b.protocol == protocolHTTP:
		return errors.New("a benchmark with TLS needs --protocol grpc")
	}
	b.secure, err = b.access.Options()
	for _, addr := range b.addrs {
		err = errors.Join(err, b.secure.User.CheckPath(addr, b.secure.TLS != nil))
	}
	return err
}

// connect returns a load on the cluster when that has answered a request, and the function that closes its connections.
func (b *benchmark) connect(ctx context.Context) (load *bench.Load, disconnect func(), err error) {
	ctx, cancel := context.WithTimeout(ctx, b.load.Timeout)
	defer cancel()
	switch b.protocol {
	case protocolRedis:
		db := resp.New(b.addrs, b.database, b.load.Callers, b.dial, b.secure.User)
		if _, err := db.Command(ctx, "PING"); err != nil {
			db.Close()
			return nil, nil, err
		}
		return bench.NewJob(db, *b.job, b.load), db.Close, nil
	case protocolHTTP:
		db := httpkv.New(b.addrs, b.load.Callers, b.load.Timeout, b.secure.User)
		if err := db.Get(ctx, b.load.Prefix); err != nil && !errors.Is(err, bench.ErrNotFound) {
			db.Close()
			return nil, nil, err
		}
		return bench.New(db, b.load), db.Close, nil
	}
	c, err := b.connectClient(ctx)
	if err != nil {
		return nil, nil, err
	}
	return bench.New(clientDB{c}, b.load), c.Close, nil
}

// dial opens a connection to a node, with TLS if the flags say so.
func (b *benchmark) dial(ctx context.Context, addr string) (net.Conn, error) {
	if b.secure.TLS != nil {
		return b.secure.TLS.Dial(ctx, addr)
	}
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}

// connectClient returns a Go client of the cluster.
func (b *benchmark) connectClient(ctx context.Context) (*client.Client, error) {
	config := client.DefaultConfig()
	config.Timeout = b.load.Timeout
	if b.secure.TLS != nil {
		config.Dial = b.secure.TLS.Dial
	}
	config.User, config.Secret = b.secure.User.Name, b.secure.User.Secret
	config.AttemptTimeout = min(config.AttemptTimeout, b.load.Timeout)
	c, err := client.New(ctx, b.addrs, config)
	if e, ok := errors.AsType[*client.Error](err); ok {
		return nil, errors.New(e.Detail)
	}
	return c, err
}

// clientDB accesses the cluster with the Go client.
type clientDB struct{ *client.Client }

// Get implements bench.DB.
func (c clientDB) Get(ctx context.Context, key string) error {
	_, err := c.Client.Get(ctx, key)
	return failure(err)
}

// Put implements bench.DB.
func (c clientDB) Put(ctx context.Context, key string, value []byte) error {
	_, err := c.Client.Put(ctx, key, value, nil, client.Overwrite())
	return failure(err)
}

// Modify implements bench.DB.
func (c clientDB) Modify(ctx context.Context, key string, value []byte) error {
	found, err := c.Client.Get(ctx, key)
	if err != nil && !errors.Is(err, client.ErrKeyNotFound) {
		return failure(err)
	}
	_, err = c.Client.Put(ctx, key, value, found.Context)
	return failure(err)
}

// Delete implements bench.DB.
func (c clientDB) Delete(ctx context.Context, key string) error {
	_, err := c.Client.Delete(ctx, key, nil, client.Overwrite())
	return failure(err)
}

// failure converts an error of the client to one that the benchmark counts. Its kind is the
// error code of the HTTP API.
func failure(err error) error {
	if err == nil {
		return nil
	}
	if errors.Is(err, client.ErrKeyNotFound) {
		return bench.ErrNotFound
	}
	if code := contract.CodeOf(err); code != 0 {
		return &bench.Failure{Kind: code.String(), Err: err}
	}
	return err
}
