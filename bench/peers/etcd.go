package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// etcd is a cluster of three etcd members, which sync each write. A get is linearizable. The environment variable ETCD
// names the program.
type etcd struct {
	processes
	addrs  []string // for clients
	client *clientv3.Client
}

// etcdMembers returns the initial cluster for etcd. The first three addresses are for clients,
// the next three for members, and the last three are those that members advertise.
func etcdMembers(addrs []string) string {
	members := make([]string, 3)
	for i, a := range addrs[6:] {
		members[i] = fmt.Sprintf("n%d=http://%s", i, a)
	}
	return strings.Join(members, ",")
}

func (e *etcd) installed() error {
	if os.Getenv("ETCD") == "" {
		return errors.New("ETCD is not set; it must name the etcd program")
	}
	return nil
}

func (e *etcd) start(dir string, _ int) error {
	addrs, err := freeAddrs(6)
	if err != nil {
		return err
	}
	advertised, err := e.advertise(addrs[3:])
	if err != nil {
		return err
	}
	if err := e.runPrograms(dir, slices.Concat(addrs, advertised)); err != nil {
		return err
	}
	e.addrs = addrs[:3]
	if err := e.connect(e.addrs); err != nil {
		return err
	}
	return retry(30*time.Second, func(ctx context.Context) error {
		if _, err := e.findLeader(ctx); err != nil {
			return err
		}
		_, err := e.client.Put(ctx, "ready", "1")
		return err
	})
}

func (e *etcd) runPrograms(dir string, addrs []string) error {
	return eachServer(dir, func(i int, own string) error {
		clients, members := "http://"+addrs[i], "http://"+addrs[3+i]
		return e.run(dir, os.Getenv("ETCD"), "--name", fmt.Sprint("n", i), "--data-dir", own, "--logger", "zap", "--log-level", "error",
			"--listen-client-urls", clients, "--advertise-client-urls", clients,
			"--listen-peer-urls", members, "--initial-advertise-peer-urls", "http://"+addrs[6+i],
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

// findLeader returns the index of the leader. It fails unless all members answer and know a leader.
func (e *etcd) findLeader(ctx context.Context) (int, error) {
	leader := -1
	for i, a := range e.addrs {
		s, err := e.client.Status(ctx, a)
		if err != nil {
			return 0, err
		}
		if s.Leader == 0 {
			return 0, fmt.Errorf("member n%d has no leader yet", i)
		}
		if s.Leader == s.Header.MemberId {
			leader = i
		}
	}
	if leader < 0 {
		return 0, errors.New("the cluster has no leader yet")
	}
	return leader, nil
}

func (e *etcd) caller(int) caller { return e }

func (e *etcd) do(ctx context.Context, op, key string, value []byte) (int, error) {
	switch op {
	case "put":
		_, err := e.client.Put(ctx, key, string(value))
		return 0, err
	case "change":
		return 0, e.change(ctx, key, value)
	}
	r, err := e.client.Get(ctx, key)
	if err != nil {
		return 0, err
	}
	if len(r.Kvs) == 0 {
		return 0, errors.New("key not found")
	}
	return len(r.Kvs[0].Value), nil
}

// putIf is a transaction that compares the key's revision, and then puts the key or else reads it.
func (e *etcd) putIf(ctx context.Context, key string, value []byte, version uint64) (now uint64, won bool, err error) {
	unchanged := clientv3.Compare(clientv3.ModRevision(key), "=", int64(version))
	r, err := e.client.Txn(ctx).If(unchanged).Then(clientv3.OpPut(key, string(value))).Else(clientv3.OpGet(key)).Commit()
	if err != nil {
		return 0, false, err
	}
	if r.Succeeded {
		return uint64(r.Header.Revision), true, nil
	}
	return revisionOf((*clientv3.GetResponse)(r.Responses[0].GetResponseRange())), false, nil
}

// revisionOf returns the revision of the key that was read, or 0 if it is missing.
func revisionOf(r *clientv3.GetResponse) uint64 {
	if len(r.Kvs) == 0 {
		return 0
	}
	return uint64(r.Kvs[0].ModRevision)
}

// change reads a key and writes it if it is unchanged. After a loss it continues with what the transaction has read.
func (e *etcd) change(ctx context.Context, key string, value []byte) error {
	r, err := e.client.Get(ctx, key)
	if err != nil {
		return err
	}
	for version, won := revisionOf(r), false; !won && err == nil; {
		version, won, err = e.putIf(ctx, key, value, version)
	}
	return err
}

func (e *etcd) awaitLeader() (leader int, err error) {
	err = retry(30*time.Second, func(ctx context.Context) (err error) {
		leader, err = e.findLeader(ctx)
		return err
	})
	return leader, err
}

func (e *etcd) victim(int) (int, string, error) {
	leader, err := e.awaitLeader()
	return leader, "leader", err
}

func (e *etcd) restart(i int) error {
	if err := e.runAgain(i); err != nil {
		return err
	}
	return e.settle()
}

func (e *etcd) settle() error {
	_, err := e.awaitLeader()
	return err
}

// hold renews a lease, on which a lock of etcd depends. It gives up a request after tryTimeout, so that the next one goes to
// another member. The stream of KeepAlive would stay with a paused one.
func (e *etcd) hold(ctx context.Context, key string, renewed func()) error {
	sent := time.Now()
	lease, err := e.client.Grant(ctx, int64(lockTTL/time.Second))
	if err != nil {
		return err
	}
	if _, err = e.client.Put(ctx, key, "", clientv3.WithLease(lease.ID)); err != nil {
		return err
	}
	for !errors.Is(err, rpctypes.ErrLeaseNotFound) {
		pause := errorDelay
		if err == nil {
			renewed()
			pause = time.Until(sent.Add(renewEvery))
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil
		}
		try, cancel := context.WithTimeout(clientv3.WithRequireLeader(ctx), tryTimeout)
		sent = time.Now()
		_, err = e.client.KeepAliveOnce(try, lease.ID)
		cancel()
	}
	return err
}
