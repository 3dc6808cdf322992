package remote

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"

	"github.com/spf13/cobra"
	yamlv3 "go.yaml.in/yaml/v3"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

const (
	// secretFlag names the file with the cluster secret.
	secretFlag = "secret-file"
	// installedSettings is the settings file of the packages and of the manual.
	installedSettings = "/etc/dynamo.yaml"
)

// ownNode has the settings of this machine's node that a command needs to connect to it.
type ownNode struct {
	Listen     string `yaml:"listen"`
	SecretFile string `yaml:"secret-file"`

	path string // of the settings file
}

// readOwnNode returns the settings of this machine's node. They are empty if there is no file that this user can read.
func readOwnNode() ownNode {
	n := ownNode{path: cmp.Or(os.Getenv(variableOf("config")), installedSettings)}
	raw, err := readProfileFile(n.path)
	if err != nil || yamlv3.Unmarshal(raw, &n) != nil {
		return ownNode{}
	}
	return n
}

// OwnSecretFile returns the secret file that the environment or the settings of this machine's node name, or nothing.
func OwnSecretFile() string {
	return cmp.Or(os.Getenv(variableOf(secretFlag)), readOwnNode().SecretFile)
}

// useOwnNode directs a command to this machine's node if that has a secret, unless the command names a cluster.
func useOwnNode(cmd *cobra.Command) error {
	flags := cmd.Flags()
	if slices.ContainsFunc([]string{"addr", "tls-cert", "tls-key"}, func(name string) bool { return isGiven(flags, name) }) {
		return nil
	}
	n := readOwnNode()
	secret, err := os.Open(n.SecretFile)
	if err != nil {
		return nil //nolint:nilerr // there is no secret, or it is not for this user, who may have a password or a cluster of 'dynamo dev'
	}
	annotate(cmd, usedKey, fmt.Sprintf("The node's settings %s have set --addr and --%s. '--profile off' ignores them.", n.path, secretFlag))
	return errors.Join(secret.Close(), flags.Lookup("addr").Value.Set(n.addr()), flags.Lookup(secretFlag).Value.Set(n.SecretFile))
}

// addr returns an address at which this machine reaches the node.
func (n ownNode) addr() string {
	host, port, err := net.SplitHostPort(n.Listen)
	switch {
	case err != nil:
		return cli.DefaultAddr
	case host == "" || net.ParseIP(host).IsUnspecified():
		return net.JoinHostPort("127.0.0.1", port)
	}
	return n.Listen
}
