package redis

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/tlstest"
	"github.com/dynamo-kv/dynamo/test/internal/proxy"
)

// TestSentinelClients takes away the node of seven clients. Each must work again while that node is still away. The test logs the
// longest pause of each client, which includes the return of the node. In a rolling restart, each increment must count once.
func TestSentinelClients(t *testing.T) {
	logging.Disable()
	t.Run("plain", func(t *testing.T) {
		c := &sentinelCluster{name: "mymaster"}
		c.start(t)
		c.runFaults(t)
	})
	t.Run("secure", func(t *testing.T) {
		c := &sentinelCluster{name: "node-2"}
		c.secure(t)
		c.start(t)
		c.runFaults(t)
	})
}

func (c *sentinelCluster) runFaults(t *testing.T) {
	c.runFault(t, "kill", usualPause, func(t *testing.T, n *procs.Node, p *progress) {
		must(t, n.Kill())
		defer restart(t, n)
		p.awaitAll(t)
	})
	c.runFault(t, "freeze", usualPause, func(t *testing.T, n *procs.Node, p *progress) {
		must(t, n.Suspend())
		defer func() { must(t, n.Resume()) }()
		p.awaitAll(t)
	})
	c.runFault(t, "cut", usualPause, func(t *testing.T, n *procs.Node, p *progress) {
		c.network.Cut(n.ID)
		defer c.network.Heal()
		p.awaitAll(t)
		if addr, err := c.ask(t, n, n.ID); err != nil || addr == n.Addr {
			t.Errorf("the node that is cut off names %s, %v", addr, err)
		}
	})
	c.runFault(t, "restarts", busyPause, func(t *testing.T, master *procs.Node, p *progress) {
		c.startDefaultGoRedis(t, p)
		defer p.checkCounts(t)
		// The master comes last. A minute after its restart, a node takes its own name back, which can repeat commands.
		after := slices.Index(c.nodes, master) + 1
		for _, n := range slices.Concat(c.nodes[after:], c.nodes[:after]) {
			must(t, n.Stop(t.Context()))
			restart(t, n)
			c.awaitHealthy(t)
			p.awaitAll(t)
		}
	})
}

// runFault starts new clients for a fault, because not all clients return to their first node.
func (c *sentinelCluster) runFault(t *testing.T, name string, pause time.Duration, fault func(*testing.T, *procs.Node, *progress)) {
	t.Run(name, func(t *testing.T) {
		c.awaitOwnName(t)
		c.awaitHealthy(t)
		master, err := c.ask(t, c.nodes[0], c.name)
		must(t, err)
		addrs := c.nodes.Addrs()
		victim := slices.Index(addrs, master)
		// In the worst case, the node that fails is also the first one that the clients ask.
		p := c.startClients(t, slices.Concat(addrs[victim:], addrs[:victim]), pause)
		p.awaitAll(t)

		began := time.Now()
		defer func() {
			for _, client := range sentinelClients {
				t.Logf("%-21s %4.1f s", client, p.longestPause(client, began).Seconds())
			}
		}()
		p.note("the fault begins at " + master)
		fault(t, c.nodes[victim], p)
		c.awaitHealthy(t)
		p.awaitAll(t)
	})
}

// sentinelCluster has three nodes with the default timeouts. Only the connections between them go through proxies.
type sentinelCluster struct {
	name    string // for which the clients ask
	network *proxy.Network
	nodes   procs.Cluster

	// The other fields are empty without TLS.
	authority    *tlstest.Authority
	usersFile    string
	user, secret string
	tls          *tls.Config
	env          []string
	javaOptions  []string
}

// secure prepares TLS, and a user who has rights only for a prefix.
func (c *sentinelCluster) secure(t *testing.T) {
	c.authority = tlstest.NewAuthority(t)
	c.usersFile = filepath.Join(t.TempDir(), "users.txt")
	credentials, err := exec.CommandContext(t.Context(), program, "user", "add", "app", "read=app/", "write=app/", "--users", c.usersFile).Output()
	must(t, err)
	c.user, c.secret, _ = strings.Cut(strings.TrimSpace(string(credentials)), ":")

	ca := filepath.Join(c.authority.Folder, "ca.pem")
	c.env = []string{"REDIS_CA=" + ca, "REDIS_SECRET=" + c.secret}
	pem, err := os.ReadFile(ca)
	must(t, err)
	c.tls = &tls.Config{RootCAs: x509.NewCertPool()}
	c.tls.RootCAs.AppendCertsFromPEM(pem)

	store := filepath.Join(t.TempDir(), "trusted.p12")
	password := rand.Text()
	run(t, exec.CommandContext(t.Context(), "keytool", "-importcert", "-noprompt", "-file", ca, "-keystore", store, "-storepass", password))
	c.javaOptions = []string{"-Djavax.net.ssl.trustStore=" + store, "-Djavax.net.ssl.trustStorePassword=" + password}
}

func (c *sentinelCluster) start(t *testing.T) {
	const directHost = "127.0.0.2" // see proxy.Network.Start
	c.network = proxy.New(t, nil)
	listeners := []net.Listener{proxy.Listen(t), proxy.Listen(t), proxy.Listen(t)}
	for i, l := range listeners {
		n := &procs.Node{ID: fmt.Sprint("node-", i+1), Program: program}
		n.Args = []string{
			"serve", "--id", n.ID, "--data", t.TempDir(), "--partitions", "8", "--expect", "3", "--join", listeners[0].Addr().String(),
			"--redis-advertise-addr", fmt.Sprint(directHost, ":", l.Addr().(*net.TCPAddr).Port),
		}
		if c.authority != nil {
			files := c.authority.Node(n.ID, directHost)
			n.Args = append(n.Args, "--tls-cert", files.Cert, "--tls-key", files.Key, "--tls-ca", files.CA, "--node-certificates", "--users", c.usersFile)
		}
		c.network.Start(t.Context(), t, l, n)
		c.nodes = append(c.nodes, n)
	}
}

func (c *sentinelCluster) optionsFor(n *procs.Node) *redis.Options {
	return &redis.Options{Addr: n.Addr, Username: c.user, Password: c.secret, TLSConfig: c.tls}
}

// ask returns the address that a node gives for a name.
func (c *sentinelCluster) ask(t *testing.T, n *procs.Node, name string) (string, error) {
	sentinel := redis.NewSentinelClient(c.optionsFor(n))
	defer func() { _ = sentinel.Close() }()
	addr, err := sentinel.GetMasterAddrByName(t.Context(), name).Result()
	return strings.Join(addr, ":"), err
}

// awaitHealthy waits until all nodes reach each other, and agree on mymaster.
func (c *sentinelCluster) awaitHealthy(t *testing.T) {
	t.Helper()
	var sentinels []*redis.Options
	for _, n := range c.nodes {
		sentinels = append(sentinels, c.optionsFor(n))
	}
	awaitAgreement(t, sentinels)
}

// awaitOwnName waits until the clients' name has returned to its node, if it is the ID of one. That takes a minute after a fault.
func (c *sentinelCluster) awaitOwnName(t *testing.T) {
	t.Helper()
	i := slices.IndexFunc(c.nodes, func(n *procs.Node) bool { return n.ID == c.name })
	if i < 0 {
		return
	}
	for _, asked := range c.nodes {
		await(t, asked.ID+" names "+c.name, func() error {
			addr, err := c.ask(t, asked, c.name)
			if err == nil && addr != c.nodes[i].Addr {
				return fmt.Errorf("it names %s", addr)
			}
			return err
		})
	}
}

// awaitAgreement waits until each sentinel reaches all others, and returns the address that all of them give for mymaster.
func awaitAgreement(t *testing.T, sentinels []*redis.Options) string {
	t.Helper()
	var answers []string
	await(t, "the sentinels agree", func() error {
		answers = nil
		for _, options := range sentinels {
			sentinel := redis.NewSentinelClient(new(*options))
			addr, addrErr := sentinel.GetMasterAddrByName(t.Context(), "mymaster").Result()
			peers, peersErr := sentinel.Sentinels(t.Context(), "mymaster").Result()
			if err := errors.Join(addrErr, peersErr, sentinel.Close()); err != nil {
				return err
			}
			isDown := func(peer map[string]string) bool { return peer["flags"] != "sentinel" }
			if len(peers) < len(sentinels)-1 || slices.ContainsFunc(peers, isDown) {
				return fmt.Errorf("%s lists %v", options.Addr, peers)
			}
			answers = append(answers, strings.Join(addr, ":"))
		}
		if slices.Min(answers) != slices.Max(answers) {
			return fmt.Errorf("they name %v", answers)
		}
		return nil
	})
	return answers[0]
}

// TestSentinelManual checks that the clients run the lines of the manual.
func TestSentinelManual(t *testing.T) {
	read := func(path string) string {
		text, err := os.ReadFile(path)
		must(t, err)
		return strings.Join(strings.Fields(string(text)), " ")
	}
	programs := map[string]string{"python": "clients/failover.py", "js": "clients/failover.js", "java": "clients/Failover.java", "go": "sentinel_clients_test.go"}
	manual := read("../../docs/guide/redis.md") + " " + read("../../docs/sentinel.md")
	blocks := regexp.MustCompile("```(python|js|java|go) (.*?) ```").FindAllStringSubmatch(manual, -1)
	if len(blocks) != 7 {
		t.Errorf("the manual has lines for %d clients; want 7", len(blocks))
	}
	for _, block := range blocks {
		if path := programs[block[1]]; !strings.Contains(read(path), block[2]) {
			t.Errorf("%s lacks these lines of the manual: %s", path, block[2])
		}
	}
}
