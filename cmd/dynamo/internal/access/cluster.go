package access

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	yamlv3 "go.yaml.in/yaml/v3"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

const (
	// operatorName is the name of the client that dynamo cert cluster makes.
	operatorName = "ops"
	// maxNewNodes limits the nodes of that command. The settings of each node list all addresses.
	maxNewNodes = 100
)

// newCluster has the flags and arguments of dynamo cert cluster.
type newCluster struct {
	certificate
	saveProfile bool
	nodes       []newNode
}

// newNode is a node of a new cluster.
type newNode struct {
	id         id.Node
	host, port string
}

func (n newNode) addr() string { return net.JoinHostPort(n.host, n.port) }

// newCertCluster returns the command dynamo cert cluster.
func newCertCluster() *cobra.Command {
	var c newCluster
	cmd := &cobra.Command{
		Use:   "cluster [[ID=]HOST[:PORT]...]",
		Short: "Create certificates and settings for a new cluster",
		Long: `Create everything that a new cluster with TLS needs: an authority, unless the
folder has one; for each node its certificate, and its settings in ID.yaml; and
the certificate of the client ops.

Give the address of each node. The IDs are n1, n2 and so on, and the port is
7171, unless you specify others. Without addresses, the cluster has three nodes
on this machine, on ports 7171 to 7173.`,
		Example: `  dynamo cert cluster --save-profile
  dynamo cert cluster 10.0.0.1 10.0.0.2 10.0.0.3
  dynamo cert cluster db1=db1.example.com:7000 db2=db2.example.com:7000`,
		Args: cli.Arguments(0, maxNewNodes),
	}
	c.register(cmd, defaultDays)
	cmd.Flags().Lookup("overwrite").Usage = "replace files that exist, except those of the authority"
	cmd.Flags().BoolVar(&c.saveProfile, "save-profile", false, "also make the nodes and the client ops the default for your commands; see 'dynamo profile --help'")
	cmd.RunE = func(cmd *cobra.Command, args []string) (err error) {
		if len(args) == 0 {
			args = []string{"127.0.0.1:7171", "127.0.0.1:7172", "127.0.0.1:7173"}
		}
		if c.nodes, err = parseNodes(args); err != nil {
			return cli.Usage(cmd, err)
		}
		return c.run(cmd)
	}
	return cmd
}

// parseNodes returns the nodes in the arguments.
func parseNodes(args []string) (nodes []newNode, err error) {
	for i, arg := range args {
		n, err := parseNode(arg, fmt.Sprint("n", i+1))
		if err != nil {
			return nil, err
		}
		for _, other := range nodes {
			if strings.EqualFold(string(other.id), string(n.id)) || other.addr() == n.addr() { // some file systems ignore the case
				return nil, fmt.Errorf("%s at %s and %s at %s have the same ID or address; each node needs its own", other.id, other.addr(), n.id, n.addr())
			}
		}
		nodes = append(nodes, n)
	}
	return nodes, nil
}

// parseNode parses [ID=]HOST[:PORT]. name is the ID if the text has none.
func parseNode(text, name string) (n newNode, err error) {
	if credentials.InAddress(text) {
		return n, errors.New("the address of a node cannot have a user name or password; it must be like 10.0.0.1 or n1=10.0.0.1:7171")
	}
	addr := text
	if before, after, ok := strings.Cut(text, "="); ok {
		name, addr = before, after
	}
	if n.id, err = id.ParseNode(name); err != nil {
		return n, err
	}
	if lower := strings.ToLower(name); lower == authorityName || lower == operatorName || strings.HasSuffix(lower, "-key") {
		return n, fmt.Errorf("the files of the node %s could replace other files of the cluster; use another ID", name)
	}
	if n.host, n.port, err = net.SplitHostPort(addr); err != nil {
		_, n.port, _ = net.SplitHostPort(cli.DefaultAddr)
		n.host = strings.Trim(addr, "[]")
	}
	if port, err := strconv.ParseUint(n.port, 10, 16); err != nil || port == 0 || !certs.IsHost(n.host) || strings.HasPrefix(n.host, "*") {
		return n, fmt.Errorf("%q is not the address of a node; it must be a name or an IP address at which others reach it, "+
			"with or without a port, such as 10.0.0.1 or n1=10.0.0.1:7171", text)
	}
	return n, nil
}

// run writes all files. It first checks that it need not replace any.
func (c *newCluster) run(cmd *cobra.Command) (err error) {
	profile := ""
	if c.saveProfile {
		if profile, err = freeProfilePath(c.overwrite); err != nil {
			return err
		}
	}
	if err := c.checkFree(); err != nil {
		return err
	}
	if err := c.ensureAuthority(); err != nil {
		return cli.Exit(cli.ExitNotDone, err)
	}
	for _, n := range c.nodes {
		if err := c.saveNode(cmd, n); err != nil {
			return err
		}
	}
	client, err := c.issue(cmd, operatorName, func(a *certs.Authority) (*certs.Issued, error) {
		return a.Client(operatorName, time.Now(), c.lifetime())
	})
	if err != nil {
		return err
	}
	cert, key, err := client.Save(c.dir, operatorName, c.overwrite)
	if err == nil && c.saveProfile {
		err = remote.Profile{"addr": strings.Join(c.addrs(), ","), "tls-ca": c.file(authorityName + ".pem"), "tls-cert": cert, "tls-key": key}.Save(profile)
	}
	if err != nil {
		return cli.Exit(cli.ExitNotDone, err)
	}
	return cli.Write(cmd, c.summary(client.Until, profile))
}

// addrs returns the addresses of all nodes.
func (c *newCluster) addrs() (addrs []string) {
	for _, n := range c.nodes {
		addrs = append(addrs, n.addr())
	}
	return addrs
}

// checkFree returns an error if a file of a node or of the client exists and must stay.
func (c *newCluster) checkFree() error {
	names := []string{operatorName + ".pem", operatorName + "-key.pem"}
	for _, n := range c.nodes {
		names = append(names, string(n.id)+".pem", string(n.id)+"-key.pem", string(n.id)+".yaml")
	}
	for _, name := range names {
		if _, err := os.Lstat(c.file(name)); err == nil && !c.overwrite {
			return cli.Exitf(cli.ExitUsage, "%s exists; --overwrite replaces the certificates and settings, and --dir names another folder", c.file(name))
		}
	}
	return nil
}

// ensureAuthority makes an authority unless the folder has a file of one.
func (c *newCluster) ensureAuthority() error {
	made, err := certs.NewAuthority(time.Now(), max(authorityDays*24*time.Hour, c.lifetime()))
	if err == nil {
		_, _, err = made.Save(c.dir, authorityName, false)
	}
	if errors.Is(err, fs.ErrExist) {
		return nil
	}
	return err
}

// nodeFile has the settings of a new node, with the names of the flags of dynamo serve.
type nodeFile struct {
	ID               string   `yaml:"id"`
	Listen           string   `yaml:"listen"`
	Join             []string `yaml:"join,flow,omitempty"`
	Expect           int      `yaml:"expect,omitempty"`
	Cert             string   `yaml:"tls-cert"`
	Key              string   `yaml:"tls-key"`
	CA               string   `yaml:"tls-ca"`
	NodeCertificates bool     `yaml:"node-certificates"`
}

// saveNode writes the certificate and the settings of a node.
func (c *newCluster) saveNode(cmd *cobra.Command, n newNode) error {
	hosts := []string{n.host}
	if slices.Contains(loopbackHosts(), n.host) {
		hosts = loopbackHosts()
	}
	made, err := c.issue(cmd, string(n.id), func(a *certs.Authority) (*certs.Issued, error) {
		return a.Node(n.id, hosts, time.Now(), c.lifetime())
	})
	if err != nil {
		return err
	}
	f := nodeFile{ID: string(n.id), Listen: n.addr(), CA: c.file(authorityName + ".pem"), NodeCertificates: true}
	if f.Cert, f.Key, err = made.Save(c.dir, f.ID, c.overwrite); err != nil {
		return cli.Exit(cli.ExitNotDone, err)
	}
	if len(c.nodes) > 1 {
		f.Expect, f.Join = len(c.nodes), c.addrs()
	}
	text, err := yamlv3.Marshal(f)
	if err == nil {
		err = safefile.Write(c.file(f.ID+".yaml"), textfile.Enclose(text), 0o644)
	}
	return cli.Exit(cli.ExitNotDone, err)
}

// summary returns what the command has made, and the next steps. profile is empty if none was saved.
func (c *newCluster) summary(until time.Time, profile string) string {
	var b cli.Page
	b.Linef("The folder %s has the files of %s and of the client %s, valid until %s.\nFiles that end in -key.pem must stay secret.\n",
		shell.Word(c.dir), cli.Plural(len(c.nodes), "node"), operatorName, until.Format(time.DateOnly))
	if slices.ContainsFunc(c.nodes, func(n newNode) bool { return !slices.Contains(loopbackHosts(), n.host) }) {
		b.Linef("Copy %s.pem and the three files of each node into the folder %s on its machine.", authorityName, shell.Word(c.dir))
	}
	b.Linef("Start the nodes. They are ready a few seconds after the last one has started:")
	for _, n := range c.nodes {
		b.Linef("  dynamo serve --config %s", c.path(string(n.id)+".yaml"))
	}
	if c.overwrite {
		b.Linef("Running nodes load their new certificates without a restart.")
	}
	if profile != "" {
		b.Linef("\nYour commands use this cluster, until 'dynamo profile remove' removes %s:\n  dynamo status", shell.Word(profile))
	} else {
		b.Linef("\nConnect to the cluster with these flags, or save them with 'dynamo profile save':\n  dynamo status --addr %s %s",
			shell.Word(strings.Join(c.addrs(), ",")), c.tlsFlags(operatorName))
	}
	b.Linef("docs/console.md says how a browser gets the certificates for the console.")
	return b.String()
}
