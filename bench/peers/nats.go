package main

import (
	"context"
	"net/netip"
	"strconv"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// natsStore is a JetStream bucket with three replicas, which sync each write. Any replica answers a get.
type natsStore struct {
	processes
	buckets []jetstream.KeyValue
}

func (s *natsStore) start(dir string, _ int) error {
	addrs, err := freeAddrs(6) // three for clients, three for the other servers
	if err != nil {
		return err
	}
	if err := s.runSelf(dir, "nats", addrs); err != nil {
		return err
	}
	for _, addr := range addrs[:3] { // the callers share one connection to each server
		if err := retry(30*time.Second, func(ctx context.Context) error { return s.connect(ctx, addr) }); err != nil {
			return err
		}
	}
	return nil
}

func (s *natsStore) connect(ctx context.Context, addr string) error {
	c, err := nats.Connect("nats://" + addr)
	if err != nil {
		return err
	}
	stream, err := jetstream.New(c)
	if err != nil {
		c.Close()
		return err
	}
	config := jetstream.KeyValueConfig{Bucket: "bench", Replicas: 3, Storage: jetstream.FileStorage}
	bucket, err := stream.CreateOrUpdateKeyValue(ctx, config)
	if err != nil {
		c.Close()
		return err
	}
	s.clients, s.buckets = append(s.clients, c.Close), append(s.buckets, bucket)
	return nil
}

func (s *natsStore) caller(i int) caller { return natsCaller{s.buckets[i%len(s.buckets)]} }

type natsCaller struct{ bucket jetstream.KeyValue }

func (c natsCaller) do(ctx context.Context, op, key string, value []byte) (int, error) {
	if op == "put" {
		_, err := c.bucket.Put(ctx, key, value)
		return 0, err
	}
	e, err := c.bucket.Get(ctx, key)
	if err != nil {
		return 0, err
	}
	return len(e.Value()), nil
}

func serveNATS(s config) error {
	o := &server.Options{
		ServerName: "n" + strconv.Itoa(s.id), JetStream: true, StoreDir: s.dir,
		NoLog: true, NoSigs: true, SyncAlways: true,
	}
	clients, members := netip.MustParseAddrPort(s.addrs[s.id]), netip.MustParseAddrPort(s.addrs[3+s.id]) // from freeAddrs
	o.Host, o.Port = clients.Addr().String(), int(clients.Port())
	o.Cluster.Name, o.Cluster.Host, o.Cluster.Port = "bench", members.Addr().String(), int(members.Port())
	o.Routes = server.RoutesFromStr("nats://" + strings.Join(s.addrs[3:], ",nats://"))
	n, err := server.NewServer(o)
	if err != nil {
		return err
	}
	n.Start()
	return nil
}
