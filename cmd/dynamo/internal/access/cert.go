package access

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	yamlv3 "go.yaml.in/yaml/v3"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
)

const (
	certFolder    = "certs" // default of --dir
	authorityName = "ca"    // the files of the authority are ca.pem and ca-key.pem
	authorityDays = 10 * 365
	defaultDays   = 365 // for nodes and clients
	maxDays       = 100 * 365

	// maxSharingNodes keeps a certificate below the 64 KiB that TLS libraries accept.
	maxSharingNodes = 500
)

// Commands returns the commands of this package.
func Commands() []*cobra.Command {
	return []*cobra.Command{newSecret(), newCert(), newUser(), newProfile()}
}

// certificate has the flags of the commands that make certificates.
type certificate struct {
	dir       string
	days      int
	overwrite bool
}

// newCert returns the command dynamo cert with its subcommands.
func newCert() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "cert",
		Short: "Create certificates for a cluster",
		Long: `Create the certificates that a cluster needs for TLS: first a certificate
authority (CA), then one certificate for each node and client. All are files in
one folder. For a new cluster, 'dynamo cert cluster' creates them all at once.

You can also use another CA. docs/security.md lists the requirements for its
certificates.`,
		Example: `  dynamo cert cluster 10.0.0.1 10.0.0.2 10.0.0.3
  dynamo cert authority
  dynamo cert node n1 10.0.0.1
  dynamo cert client alice`,
		Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newCertCluster(), newCertAuthority(), newCertNode(), newCertClient())
	return cmd
}

// register adds the flags and their check.
func (c *certificate) register(cmd *cobra.Command, days int) {
	f := cmd.Flags()
	f.SortFlags = false
	f.StringVar(&c.dir, "dir", certFolder, "folder for all certificate files")
	f.IntVar(&c.days, "days", days, "days until the certificate expires")
	f.BoolVar(&c.overwrite, "overwrite", false, "replace the certificate and its key if they exist")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		return cli.Usage(cmd, cmp.Or(cli.Between("days", c.days, 1, maxDays), cli.Require(c.dir != "", "dir is empty; it must be the name of a folder")))
	}
}

// newCertAuthority returns the command dynamo cert authority.
func newCertAuthority() *cobra.Command {
	var c certificate
	cmd := &cobra.Command{
		Use:   "authority",
		Short: "Create a certificate authority for nodes and clients",
		Long: `Create a certificate authority for nodes and clients: its certificate, ca.pem,
and its private key, ca-key.pem. Nodes and clients trust whoever has the key, so
keep it secret. Only the commands that create certificates need it.`,
		Example: `  dynamo cert authority
  dynamo cert authority --dir /secure/certs --days 1000`,
		Args: cli.Arguments(0, 0),
	}
	c.register(cmd, authorityDays)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		made, err := certs.NewAuthority(time.Now(), c.lifetime())
		if err != nil {
			return err
		}
		return c.save(cmd, made, authorityName, "the authority", "Create a certificate for each node, with its host name or IP address:\n  dynamo cert node n1 10.0.0.1"+c.folderFlag())
	}
	return cmd
}

// newCertNode returns the command dynamo cert node.
func newCertNode() *cobra.Command {
	var c certificate
	const maxHosts = 100
	cmd := &cobra.Command{
		Use:   "node ID[,ID...] [HOST...]",
		Short: "Create a certificate for a node",
		Long: `Create a certificate for the node with this ID: ID.pem, and its private key
ID-key.pem. List all hosts at which other nodes and clients reach the node, as
names or IP addresses, without ports. Without a host, the certificate is for a
node that only this machine reaches.

Nodes can share a certificate, such as the pods of a Helm release. List their
IDs with commas; the files get the name of the first one. These nodes can
impersonate each other.

To renew a certificate, repeat the command with --overwrite, and replace the
node's files. It reloads them without a restart.`,
		Example: `  dynamo cert node n1 10.0.0.1 n1.example.com
  dynamo cert node n1 10.0.0.1 n1.example.com --overwrite
  dynamo cert node n1,n2,n3 db.example.com '*.db.example.com'`,
		Args: cli.Arguments(1, 1+maxHosts),
	}
	c.register(cmd, defaultDays)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		nodes, err := parseSharingNodes(args[0])
		if err != nil {
			return cli.Usage(cmd, err)
		}
		name := string(nodes[0])
		hosts := args[1:]
		if len(hosts) == 0 {
			hosts = loopbackHosts()
		}
		made, err := c.issue(cmd, name, func(a *certs.Authority) (*certs.Issued, error) {
			return a.Nodes(nodes, hosts, time.Now(), c.lifetime())
		})
		if err != nil {
			return err
		}
		at := " at " + strings.Join(hosts, ", ")
		if len(nodes) > 1 {
			return c.save(cmd, made, name, "the nodes "+nodes.String()+at, "Give each of these nodes both files and "+c.path(authorityName+".pem")+".")
		}
		return c.save(cmd, made, name, "the node "+name+at, c.nodeAdvice(name, hosts[0]))
	}
	return cmd
}

// parseSharingNodes returns the IDs in a list with commas, each once.
func parseSharingNodes(list string) (nodes certs.Nodes, err error) {
	for text := range strings.SplitSeq(list, ",") {
		n, err := id.ParseNode(strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		if !slices.Contains(nodes, n) {
			nodes = append(nodes, n)
		}
		if len(nodes) > maxSharingNodes {
			return nil, fmt.Errorf("at most %d nodes can share a certificate", maxSharingNodes)
		}
	}
	return nodes, nil
}

// nodeAdvice returns the next step for the certificate of a node, before that is saved.
func (c *certificate) nodeAdvice(node, host string) string {
	if _, err := os.Lstat(c.file(node + ".pem")); err == nil {
		return "If the node has its own copies of both files, replace them. It reloads them without a restart."
	}
	others := c.listenAddrs(node)
	join, more := " --join "+shell.Word(strings.Join(others, ",")), ""
	if len(others) == 0 {
		join, more = "", "\nAdd --join HOST:PORT, with the address of a running node, unless this is the first node of its cluster."
	}
	return fmt.Sprintf("Copy both files and %s to the node, and start it with them:\n  dynamo serve --id %s --listen %s %s --node-certificates%s%s",
		c.path(authorityName+".pem"), node, shell.Word(freeAddr(host, others)), c.tlsFlags(node), join, more)
}

// listenAddrs returns the addresses of the other nodes for which dynamo cert cluster has written settings into the folder.
func (c *certificate) listenAddrs(except string) (addrs []string) {
	folder := os.DirFS(c.dir)
	names, _ := fs.Glob(folder, "*.yaml") // fails only for a wrong pattern
	for _, name := range names[:min(len(names), maxNewNodes)] {
		var f nodeFile
		if text, err := fs.ReadFile(folder, name); err == nil && yamlv3.Unmarshal(text, &f) == nil && f.Listen != "" && f.ID != except {
			addrs = append(addrs, f.Listen)
		}
	}
	return addrs
}

// freeAddr returns the address of a host with the default port, or with the next one that is not taken.
func freeAddr(host string, taken []string) string {
	host = strings.Trim(host, "[]")
	names := []string{host}
	if slices.Contains(loopbackHosts(), host) {
		names = loopbackHosts()
	}
	port := int(netip.MustParseAddrPort(cli.DefaultAddr).Port())
	at := func(name string) string { return net.JoinHostPort(name, strconv.Itoa(port)) }
	for slices.ContainsFunc(names, func(name string) bool { return slices.Contains(taken, at(name)) }) {
		port++
	}
	return at(host)
}

// newCertClient returns the command dynamo cert client.
func newCertClient() *cobra.Command {
	var c certificate
	cmd := &cobra.Command{
		Use:   "client NAME",
		Short: "Create a client certificate",
		Long: `Create a client certificate: NAME.pem, and its private key, NAME-key.pem. The
name identifies the client. It has 1 to 64 characters of A-Z a-z 0-9 . _ -`,
		Example: `  dynamo cert client alice
  dynamo cert client billing --days 90`,
		Args: cli.Arguments(1, 1),
	}
	c.register(cmd, defaultDays)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if _, err := id.ParseNode(args[0]); err != nil { // names of clients have the same characters
			return cli.Usagef(cmd, "the name is %q; it must have 1 to %d characters of A-Z a-z 0-9 . _ -", args[0], id.MaxNodeBytes)
		}
		made, err := c.issue(cmd, args[0], func(a *certs.Authority) (*certs.Issued, error) {
			return a.Client(args[0], time.Now(), c.lifetime())
		})
		if err != nil {
			return err
		}
		return c.save(cmd, made, args[0], "the client "+args[0],
			"Give the client both files and "+c.path(authorityName+".pem")+":\n  dynamo status --addr 10.0.0.1:7171 "+c.tlsFlags(args[0])+
				"\n'dynamo profile save' with the same flags makes them the default for all commands.")
	}
	return cmd
}

// loopbackHosts returns the hosts of a node that only this machine reaches.
func loopbackHosts() []string { return []string{"127.0.0.1", "localhost", "::1"} }

func (c *certificate) lifetime() time.Duration { return time.Duration(c.days) * 24 * time.Hour }

// issue lets the authority in the folder issue a certificate with this name.
func (c *certificate) issue(cmd *cobra.Command, name string, by func(*certs.Authority) (*certs.Issued, error)) (*certs.Issued, error) {
	if name == authorityName || name == authorityName+"-key" {
		return nil, cli.Usagef(cmd, "%s is the name of the authority's files; use another one", name)
	}
	a, err := certs.OpenAuthority(c.file(authorityName+".pem"), c.file(authorityName+"-key.pem"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, &cli.Error{
			Code: cli.ExitUsage, Err: fmt.Errorf("the folder %s has no authority: %w", c.dir, err),
			Hint: "Create one with 'dynamo cert authority', or name the folder that has one with --dir.",
		}
	}
	if err != nil {
		return nil, cli.Exit(cli.ExitUsage, err)
	}
	made, err := by(a)
	return made, cli.Usage(cmd, err)
}

// save writes the files, and prints what they are and the next step.
func (c *certificate) save(cmd *cobra.Command, made *certs.Issued, name, of, next string) error {
	cert, key, err := made.Save(c.dir, name, c.overwrite)
	if errors.Is(err, fs.ErrExist) {
		return cli.Exitf(cli.ExitUsage, "%w; --overwrite replaces the certificate and its key", err)
	}
	if err != nil {
		return cli.Exit(cli.ExitNotDone, err)
	}
	return cli.Printf(cmd, "%s: certificate of %s, until %s\n%s: its private key, which must stay secret\n\n%s\n",
		shell.Word(cert), of, made.Until.Format(time.DateOnly), shell.Word(key), next)
}

// tlsFlags returns the flags for a node or client with the certificate of this name.
func (c *certificate) tlsFlags(name string) string {
	return fmt.Sprintf("--tls-cert %s --tls-key %s --tls-ca %s", c.path(name+".pem"), c.path(name+"-key.pem"), c.path(authorityName+".pem"))
}

// file returns the path of a file in the folder.
func (c *certificate) file(name string) string { return filepath.Join(c.dir, name) }

// path returns the same for a command line.
func (c *certificate) path(name string) string { return shell.Word(c.file(name)) }

// folderFlag returns the flag for the folder, unless it is the default.
func (c *certificate) folderFlag() string {
	if c.dir == certFolder {
		return ""
	}
	return " --dir " + shell.Word(c.dir)
}
