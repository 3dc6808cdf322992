package main

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/server/v3/embed"
	"go.uber.org/zap"
)

// etcd is a cluster of three etcd members, which sync each write. The operation get is
// linearizable; sget reads the copy of one member.
type etcd struct {
	processes
	module bool // run the Go module in processes of this program instead of the program etcd
	leader bool // send all requests to the leader
	client *clientv3.Client
}

// etcdMembers returns the initial cluster for etcd. The first three addresses are for clients,
// the last three for members.
func etcdMembers(addrs []string) string {
	members := make([]string, 3)
	for i, a := range addrs[3:] {
		members[i] = fmt.Sprintf("n%d=http://%s", i, a)
	}
	return strings.Join(members, ",")
}

func (e *etcd) start(dir string, _ int) error {
	addrs, err := freeAddrs(6)
	if err != nil {
		return err
	}
	if e.module {
		err = e.runSelf(dir, "etcd37", "", addrs)
	} else {
		err = e.runPrograms(dir, addrs)
	}
	if err != nil {
		return err
	}
	if err := e.connect(addrs[:3]); err != nil {
		return err
	}
	leader := ""
	err = retry(30*time.Second, func(ctx context.Context) error {
		if leader, err = e.findLeader(ctx, addrs[:3]); err != nil {
			return err
		}
		_, err := e.client.Put(ctx, "ready", "1")
		return err
	})
	if err != nil || !e.leader {
		return err
	}
	if err := e.client.Close(); err != nil {
		return err
	}
	return e.connect([]string{leader})
}

func (e *etcd) runPrograms(dir string, addrs []string) error {
	return eachServer(dir, func(i int, own string) error {
		clients, members := "http://"+addrs[i], "http://"+addrs[3+i]
		return e.run(dir, "etcd", "--name", fmt.Sprint("n", i), "--data-dir", own, "--logger", "zap", "--log-level", "error",
			"--listen-client-urls", clients, "--advertise-client-urls", clients,
			"--listen-peer-urls", members, "--initial-advertise-peer-urls", members,
			"--initial-cluster", etcdMembers(addrs), "--initial-cluster-state", "new")
	})
}

func (e *etcd) connect(addrs []string) (err error) {
	e.client, err = clientv3.New(clientv3.Config{Endpoints: addrs, DialTimeout: 5 * time.Second, Logger: zap.NewNop()})
	if err == nil {
		e.closeLater(e.client)
	}
	return err
}

func (e *etcd) findLeader(ctx context.Context, addrs []string) (string, error) {
	leader := ""
	for _, a := range addrs {
		s, err := e.client.Status(ctx, a)
		if err != nil {
			return "", err
		}
		if s.Leader == s.Header.MemberId {
			leader = a
		}
	}
	if leader == "" {
		return "", errors.New("the cluster has no leader yet")
	}
	return leader, nil
}

func (e *etcd) ops() []string     { return []string{"put", "get", "sget"} }
func (e *etcd) caller(int) caller { return e }

func (e *etcd) do(ctx context.Context, op, key string, value []byte) (int, error) {
	if op == "put" {
		_, err := e.client.Put(ctx, key, string(value))
		return 0, err
	}
	var options []clientv3.OpOption
	if op == "sget" {
		options = append(options, clientv3.WithSerializable())
	}
	r, err := e.client.Get(ctx, key, options...)
	if err != nil {
		return 0, err
	}
	if len(r.Kvs) == 0 {
		return 0, errors.New("key not found")
	}
	return len(r.Kvs[0].Value), nil
}

func serveEtcd(s config) error {
	c := embed.NewConfig()
	c.Name, c.Dir, c.LogLevel = fmt.Sprint("n", s.id), s.dir, "error"
	clients, members := []url.URL{{Scheme: "http", Host: s.addrs[s.id]}}, []url.URL{{Scheme: "http", Host: s.addrs[3+s.id]}}
	c.ListenClientUrls, c.AdvertiseClientUrls = clients, clients
	c.ListenPeerUrls, c.AdvertisePeerUrls = members, members
	c.InitialCluster = etcdMembers(s.addrs)
	_, err := embed.StartEtcd(c)
	return err
}
