package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

// dynamo is a cluster of three nodes of this project with default settings, used through the Go
// client. The environment variable DYNAMO names the program.
type dynamo struct {
	processes
	program     string // empty: that of DYNAMO
	engine      string
	flags       []string // further ones of serve; {n} stands for the number of the node
	datacentres []string // of each node; nil: all have the default
	memory      string   // GOMEMLIMIT of the nodes; empty: that of this process
	env         []string // further environment variables of the nodes
	database    int      // of commands; not 0: guarded keys
	dir         string   // parent of their data directories
	cluster     procs.Cluster
	client      *client.Client
}

func (d *dynamo) installed() error {
	if d.program == "" && os.Getenv("DYNAMO") == "" {
		return errors.New("DYNAMO is not set; it must name the dynamo program")
	}
	return nil
}

func (d *dynamo) start(dir string, _ int) (err error) {
	d.cluster = procs.NewCluster(cmp.Or(d.program, os.Getenv("DYNAMO")), dir, 3, "--engine", d.engine)
	d.dir = dir
	for i, n := range d.cluster {
		for _, flag := range slices.Concat(d.flags, d.access.nodeFlags()) {
			n.Args = append(n.Args, strings.ReplaceAll(flag, "{n}", strconv.Itoa(i+1)))
		}
		if n.Spawn = d.limitMemory; d.datacentres != nil {
			n.Args = append(n.Args, "--datacentre", d.datacentres[i])
		}
	}
	config := client.DefaultConfig()
	config.TLS, config.User, config.Secret = d.access.tls, d.access.user, d.access.secret
	if d.relays == nil {
		err = d.cluster.Start(context.Background(), procs.AnyPort)
	} else {
		err = d.startWithRelays(config)
	}
	if err != nil {
		return err
	}
	for _, n := range d.cluster {
		d.servers = append(d.servers, n.Process())
	}
	if d.client, err = client.New(context.Background(), d.cluster.Addrs(), config); err != nil {
		return err
	}
	d.clients = append(d.clients, d.client.Close)
	return retry(30*time.Second, func(ctx context.Context) error {
		for i := range 64 { // until the owners of all partitions accept writes
			if _, err := d.client.Put(ctx, fmt.Sprint("ready", i), nil, nil, client.Overwrite(), client.WithW(3)); err != nil {
				return err
			}
		}
		return nil
	})
}

// limitMemory starts the process of a node with the limit for its memory, and with env.
func (d *dynamo) limitMemory(cmd *exec.Cmd) error {
	if d.memory != "" {
		cmd.Env = append(cmd.Environ(), "GOMEMLIMIT="+d.memory)
	}
	// Database 0 has the ordinary keys. Older programs, which can be measured too, accept this variable and its value.
	cmd.Env = append(cmd.Environ(), "DYNAMO_REDIS_DATABASE_0=0")
	cmd.Env = append(cmd.Env, d.env...)
	return cmd.Start()
}

// startWithRelays starts nodes that advertise their relays, and makes the client go past these.
func (d *dynamo) startWithRelays(config *client.Config) error {
	addrs, err := freeAddrs(len(d.cluster))
	if err != nil {
		return err
	}
	advertised, err := d.advertise(addrs)
	if err != nil {
		return err
	}
	config.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		if i := slices.Index(advertised, addr); i >= 0 {
			addr = addrs[i]
		}
		return new(net.Dialer).DialContext(ctx, "tcp", addr)
	}
	for i, n := range d.cluster {
		if n.Addr, n.Args = addrs[i], append(n.Args, "--advertise-addr", advertised[i]); i > 0 {
			n.Args = append(n.Args, "--join", advertised[0])
		}
		if err := n.Start(context.Background(), n.Addr); err != nil {
			d.cluster.Close()
			return err
		}
	}
	return nil
}

func (d *dynamo) commands(connections int) redisCommands {
	return redisCommands{client: d.newRedisClient(d.cluster.Addrs(), d.database, connections)}
}

func (d *dynamo) caller(int) caller { return d }

func (d *dynamo) do(ctx context.Context, op, key string, value []byte) (int, error) {
	if op == "get" {
		r, err := d.client.Get(ctx, key)
		if err != nil {
			return 0, err
		}
		return len(r.Values[0].Data), nil
	}
	_, err := d.client.Put(ctx, key, value, nil, client.Overwrite())
	return 0, err
}
