package manual

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/dynamotest"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
)

// These functions have the Go examples of the manual between the comments "begin" and "end". The
// code around an example provides what it does not declare, and checks its result.

// readmeClient updates a key with the client.
func readmeClient(m *machine) error {
	ctx := m.t.Context()
	m.cluster(1)
	// begin
	c, err := client.New(ctx, []string{m.here("10.0.0.5:7171")}, nil)
	if err != nil {
		return err
	}
	_, err = c.Update(ctx, "cart", func(siblings []client.Version) ([]byte, error) {
		return merge(siblings), nil
	})
	// end
	defer c.Close()
	return errors.Join(err, m.storesCart(m.cart()))
}

// readmeNode runs a node with the default settings.
func readmeNode(m *machine) error {
	ctx := m.t.Context()
	m.t.Chdir(m.dir)
	// begin
	node, err := dynamo.NewNode("n1", m.here("127.0.0.1:7171"), dynamo.DefaultConfig())
	if err != nil {
		return err
	}
	if err := node.Start(); err != nil {
		return err
	}
	_, err = node.Put(ctx, "cart", []byte("v1"), nil, dynamo.Overwrite())
	// end
	result, readErr := node.Get(ctx, "cart")
	return errors.Join(err, readErr, hasOnly(result, "v1"), node.Stop())
}

// clientPut writes and reads a value.
func clientPut(m *machine) error {
	ctx, fmt := m.t.Context(), &printer{}
	m.cluster(1)
	// begin
	c, err := client.New(ctx, []string{m.here("10.0.0.1:7171"), m.here("10.0.0.2:7171")}, nil)
	if err != nil {
		return err
	}
	defer c.Close()

	// Overwrite replaces the stored values. Without it or a context, Put adds a sibling.
	if _, err := c.Put(ctx, "cart", []byte("milk"), nil, client.Overwrite()); err != nil {
		return err
	}
	result, err := c.Get(ctx, "cart")
	if err != nil {
		return err
	}
	fmt.Println(string(result.Values[0].Data))
	// end
	return errors.Join(equal(fmt.String(), "milk\n"), m.storesCart("milk"))
}

// clientUpdate adds an element to a set in a value.
func clientUpdate(m *machine) error {
	ctx, c := m.t.Context(), m.client()
	// begin
	addTea := func(siblings []client.Version) ([]byte, error) { // none if the key does not exist
		return client.Union(",")(append(siblings, client.Version{Data: []byte("tea")}))
	}
	_, err := c.Update(ctx, "cart", addTea)
	// end
	return errors.Join(err, m.storesCart("tea"))
}

// clientTypes changes a counter, a set and a map.
//
//nolint:staticcheck // the manual only lists the calls; the results show that they have worked
func clientTypes(m *machine) error {
	ctx, c := m.t.Context(), m.client()
	// begin
	visits, err := c.Counter("visits").Add(ctx, 1)

	basket := c.Set("basket/17")
	err = basket.Add(ctx, "tea", "milk")
	err = basket.Remove(ctx, "milk")
	members, err := basket.Members(ctx)

	user := c.Map("user/17")
	err = user.Put(ctx, "name", []byte("Ada"))
	logins, err := user.Add(ctx, "logins", 1)
	name, err := user.Get(ctx, "name")
	// end
	return errors.Join(err, equal(fmt.Sprint(visits, members, logins, " ", string(name)), fmt.Sprintf("%d [tea] %[1]d Ada", m.round)))
}

// clientSession reads its own write.
func clientSession(m *machine) error {
	ctx, c := m.t.Context(), m.client()
	// begin
	session := c.NewSession()
	if _, err := session.Put(ctx, "cart", []byte("milk"), nil, client.Overwrite()); err != nil {
		return err
	}
	result, err := session.Get(ctx, "cart")
	if errors.Is(err, client.ErrStale) { // no node that can be reached has the write
		session.Forget("cart") // go on with an older state
		result, err = session.Get(ctx, "cart")
	}
	// end
	return errors.Join(err, hasOnly(result, "milk"))
}

// clientLock takes and releases a lock.
func clientLock(m *machine) error {
	ctx, c := m.t.Context(), m.client()
	writeReport := func(ctx context.Context, token uint64) error {
		if token == 0 {
			m.t.Error("the lock has no token")
		}
		return ctx.Err()
	}
	// begin
	lock, err := c.Guarded("lock/report").Lock(ctx, client.WithTTL(30*time.Second))
	if err != nil {
		return err
	}
	err = writeReport(lock.Context(), lock.Token())
	return errors.Join(err, lock.Unlock())
	// end
}

// clientChange creates a guarded key, and then leaves it unchanged.
func clientChange(m *machine) error {
	ctx, c := m.t.Context(), m.client()
	// begin
	_, err := c.Guarded("seat/12a").Change(ctx, func(old client.GuardedValue) ([]byte, error) {
		if old.Exists() {
			return nil, client.ErrUnchanged
		}
		return []byte("ann"), nil
	})
	// end
	seat, readErr := c.Guarded("seat/12a").Get(ctx)
	return errors.Join(err, readErr, equal(string(seat.Data), "ann"))
}

// clientKeys lists keys: none at first, and then one.
func clientKeys(m *machine) error {
	ctx, c := m.t.Context(), m.client()
	fmt := &printer{}
	// begin
	for key, err := range c.Keys(ctx, "session/") {
		if err != nil {
			return err
		}
		fmt.Println(key)
	}
	// end
	_, err := c.Put(ctx, "session/7", nil, nil)
	return errors.Join(err, equal(fmt.String(), []string{"", "session/7\n"}[m.round-1]))
}

// clientOutcome inspects the error of a write that is surely not stored.
//
//nolint:staticcheck // the manual leaves the branch to its reader
func clientOutcome(m *machine) error {
	ctx, c := m.t.Context(), m.client()
	_, err := c.Put(ctx, "", nil, nil)
	// begin
	var e *client.Error
	if errors.As(err, &e) && e.Outcome == client.Unknown {
		// The write may be stored. Whether you may retry depends on the operation.
	}
	// end
	if e == nil || e.Outcome != client.NotWritten {
		return fmt.Errorf("the error has not the outcome NotWritten: %w", err)
	}
	return nil
}

// embeddedAlone runs one node, which keeps its data.
//
//nolint:errcheck // as in the manual
func embeddedAlone(m *machine) error {
	ctx := m.t.Context()
	// begin
	cfg := dynamo.DefaultConfig()
	cfg.StoragePath = m.here("./data")
	cfg.N, cfg.R, cfg.W = 1, 1, 1 // one node; the default is three copies of each key

	node, err := dynamo.NewNode("n1", m.here("127.0.0.1:7171"), cfg)
	if err != nil {
		return err // lists all faults of the configuration
	}
	if err := node.Start(); err != nil {
		return err
	}
	defer node.Stop()

	if err := node.Ready(ctx); err != nil {
		return err
	}
	// Overwrite replaces the stored values. Without it or a context, Put adds a sibling.
	if _, err := node.Put(ctx, "cart", []byte("milk"), nil, dynamo.Overwrite()); err != nil {
		return err
	}
	result, err := node.Get(ctx, "cart")
	// end
	return errors.Join(err, hasOnly(result, "milk"))
}

// embeddedCluster starts the second of three nodes.
func embeddedCluster(m *machine) error {
	cfg := quickConfig(3)
	cfg.StorageEngine, cfg.StoragePath = "pebble", filepath.Join(m.dir, "data")
	if m.round == 1 {
		others := quickConfig(3)
		others.SecretFile = m.here("/etc/dynamo.secret")
		if err := os.WriteFile(others.SecretFile, []byte(secret.New().Line()), 0o600); err != nil {
			return err
		}
		m.add("n1", others)
		m.add("n3", others)
	}
	m.listen = ""
	// begin
	cfg.SecretFile = m.here("/etc/dynamo.secret")
	cfg.Expect = 3
	cfg.Seeds = []string{m.here("10.0.0.1:7171"), m.here("10.0.0.2:7171"), m.here("10.0.0.3:7171")}
	m.listen = "10.0.0.2:7171" // not in the manual
	node, err := dynamo.NewNode("n2", m.here("10.0.0.2:7171"), cfg)
	// end
	if err != nil {
		return err
	}
	return errors.Join(node.Start(), node.Ready(m.t.Context()), node.Stop())
}

// embeddedTLS gives a node its certificates.
func embeddedTLS(m *machine) error {
	cfg, files := quickConfig(1), tlstest.Config(m.t)
	cert, pool := files.Certificates[0], files.RootCAs
	// begin
	cfg.TLS = &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{cert},
		RootCAs:      pool, // for the certificates of other nodes
		ClientCAs:    pool, // for those of clients and nodes that connect
		ClientAuth:   tls.RequireAndVerifyClientCert,
	}
	// end
	m.nodes = nil
	secure := client.DefaultConfig()
	secure.TLS = files
	c, err := client.New(m.t.Context(), []string{m.add("n1", cfg).Addr()}, secure)
	if err == nil {
		c.Close()
	}
	return err
}

// embeddedMetrics registers the metrics of two nodes.
func embeddedMetrics(m *machine) error {
	nodes, registry := m.cluster(2), prometheus.NewPedanticRegistry()
	// begin
	for _, n := range nodes {
		labels := prometheus.Labels{"node": n.ID()}
		prometheus.WrapRegistererWith(labels, registry).MustRegister(n.Metrics())
	}
	// end
	families, err := registry.Gather()
	if len(families) == 0 {
		return errors.Join(err, errors.New("there are no metrics"))
	}
	return err
}

// embeddedRows writes a row, and reads it in a range.
func embeddedRows(m *machine) error {
	ctx, node, fmt := m.t.Context(), m.cluster(1)[0], &printer{}
	// begin
	inbox := node.Collection("inbox/ada")
	if _, err := inbox.Put(ctx, "2026-12-26", []byte("hello"), nil, dynamo.Overwrite()); err != nil {
		return err
	}
	for row, err := range inbox.Range(ctx, dynamo.Range{Reverse: true, Limit: 20}) {
		if err != nil {
			return err
		}
		fmt.Printf("%s: %s\n", row.Key, row.Values[0].Data)
	}
	// end
	return equal(strings.TrimSpace(fmt.String()), "2026-12-26: hello")
}

// countExactly sells a ticket. Its second run is a retry, which must not count.
func countExactly(m *machine) error {
	ctx, c, orderID := m.t.Context(), m.client(), "order-1017"
	// begin
	sell := func(old client.GuardedValue) ([]byte, error) {
		orders := strings.Fields(string(old.Data))
		if slices.Contains(orders, orderID) {
			return nil, client.ErrUnchanged // an earlier attempt has counted
		}
		if len(orders) >= 100 {
			return nil, errors.New("sold out")
		}
		return []byte(strings.Join(append(orders, orderID), " ")), nil
	}
	_, err := c.Guarded("tickets").Change(ctx, sell)
	// end
	tickets, readErr := c.Guarded("tickets").Get(ctx)
	return errors.Join(err, readErr, equal(string(tickets.Data), orderID))
}

// applicationFixture starts an empty node for the test of an application.
func applicationFixture(m *machine) error {
	t := m.t
	// begin
	cfg := dynamo.DefaultConfig()
	cfg.StorageEngine, cfg.Partitions = "memory", 16
	cfg.N, cfg.R, cfg.W = 1, 1, 1
	node, err := dynamo.NewNode("test", "127.0.0.1:0", cfg)
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Stop() })

	c, err := client.New(t.Context(), []string{node.Addr()}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	// end
	if _, err := c.Put(t.Context(), "cart", []byte(m.cart()), nil); err != nil {
		return err
	}
	result, err := c.Get(t.Context(), "cart")
	return errors.Join(err, hasOnly(result, m.cart()))
}

// applicationExpiry lets a key expire in virtual time.
func applicationExpiry(m *machine) error {
	t := m.t
	// begin
	synctest.Test(t, func(t *testing.T) {
		ctx := t.Context()
		node := dynamotest.StartNode(t)
		if _, err := node.Put(ctx, "session", []byte("ada"), nil, dynamo.WithTTL(10*time.Minute)); err != nil {
			t.Fatal(err)
		}

		time.Sleep(9 * time.Minute)
		if _, err := node.Get(ctx, "session"); err != nil {
			t.Errorf("before the TTL is over: %v", err)
		}
		time.Sleep(2 * time.Minute)
		if _, err := node.Get(ctx, "session"); !errors.Is(err, dynamo.ErrKeyNotFound) {
			t.Errorf("after the TTL: got %v, want ErrKeyNotFound", err)
		}
	})
	// end
	return nil
}
