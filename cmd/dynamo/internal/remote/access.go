package remote

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/auth/certs"
	"github.com/dynamo-kv/dynamo/internal/auth/credentials"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
)

// Access has the flags of a client for TLS and for its user. Credentials are never an argument, because
// other users of the machine can see those.
type Access struct {
	cert, key, ca   string // names of PEM files
	credentialsFile string
	secretFile      string // has the cluster secret, in place of the other files
}

// Register adds the flags, and the one for the profile. The command must also have the flag addr.
func (s *Access) Register(cmd *cobra.Command) {
	s.RegisterFiles(cmd)
	cmd.Flags().String(profileFlag, os.Getenv(variableOf(profileFlag)),
		"file with defaults for the address and these files, or off; if empty, the one that 'dynamo profile' shows; DYNAMO_PROFILE sets the default")
}

// RegisterFiles adds the flags for the files. The environment has their defaults.
func (s *Access) RegisterFiles(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&s.ca, "tls-ca", os.Getenv(cli.EnvPrefix+"TLS_CA"),
		"file with the nodes' certificate authorities; turns TLS on; DYNAMO_TLS_CA sets the default")
	f.StringVar(&s.cert, "tls-cert", os.Getenv(cli.EnvPrefix+"TLS_CERT"),
		"file with a client certificate, if the nodes require one; DYNAMO_TLS_CERT sets the default")
	f.StringVar(&s.key, "tls-key", os.Getenv(cli.EnvPrefix+"TLS_KEY"),
		"file with the certificate's private key; DYNAMO_TLS_KEY sets the default")
	f.StringVar(&s.credentialsFile, "credentials-file", os.Getenv(cli.EnvPrefix+"CREDENTIALS_FILE"),
		"file with NAME:SECRET, if the cluster has users; DYNAMO_CREDENTIALS_FILE sets the default, and DYNAMO_CREDENTIALS can hold the text itself")
	f.StringVar(&s.secretFile, secretFlag, os.Getenv(variableOf(secretFlag)),
		"file with the cluster secret, in place of a CA and a password; DYNAMO_SECRET_FILE sets the default")
}

// HasTLS reports whether a file for TLS is named.
func (s *Access) HasTLS() bool {
	return s.cert != "" || s.key != "" || s.ca != "" || s.secretFile != ""
}

// Options reads the certificates and the credentials.
func (s *Access) Options() (o nodehttp.Options, err error) {
	if o.User, err = s.credentials(); err != nil {
		return o, err
	}
	// A CA may be that of another cluster, which must not get this cluster's password.
	if s.secretFile == "" || s.ca != "" {
		o.TLS, err = s.certificates()
		return o, err
	}
	secrets, err := secret.Read(s.secretFile)
	if err != nil {
		return o, err
	}
	authorities, err := secrets.Authorities()
	o.TLS = certs.Trusting(authorities)
	o.User = cmp.Or(o.User, credentials.Credentials{Name: users.Default, Secret: secrets[0].Password()})
	return o, err
}

// Profile returns a profile with a list of addresses and these files, if they can be used.
func (s *Access) Profile(list string) (Profile, error) {
	addrs, err := s.ParseAddrs(list)
	if err == nil {
		_, err = s.Options()
	}
	return Profile{
		"addr": strings.Join(addrs, ","), "tls-ca": s.ca, "tls-cert": s.cert, "tls-key": s.key, "credentials-file": s.credentialsFile,
		secretFlag: s.secretFile,
	}, err
}

// certificates returns the certificates of a client, or nil if TLS is off.
func (s *Access) certificates() (*certs.Store, error) {
	switch {
	case !s.HasTLS():
		return nil, nil //nolint:nilnil // without TLS there are none
	case s.ca == "":
		return nil, errors.New("a client certificate needs the certificate authorities of the nodes; set --tls-ca")
	case (s.cert == "") != (s.key == ""):
		return nil, errors.New("--tls-cert and --tls-key must be used together; set both")
	}
	return certs.Open(certs.Options{Files: certs.Files{Cert: s.cert, Key: s.key, CA: s.ca}})
}

// credentials returns those in the file, or else those in the environment. There may be none.
func (s *Access) credentials() (c credentials.Credentials, err error) {
	source := "--credentials-file"
	if s.credentialsFile != "" {
		c, err = users.ReadCredentials(s.credentialsFile)
	} else if text := os.Getenv(cli.EnvPrefix + "CREDENTIALS"); text != "" {
		source = "DYNAMO_CREDENTIALS"
		c, err = credentials.Parse(text)
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w", source, err)
	}
	return c, nil
}

// ParseAddrs returns the different addresses in a list with commas.
func (s *Access) ParseAddrs(list string) (addrs []string, err error) {
	// This comes first, because a password may have commas, and the other errors show a part of the list.
	if credentials.InAddress(list) {
		return nil, errors.New("addr has a user name or password; name only host:port, and put NAME:SECRET into DYNAMO_CREDENTIALS or " +
			"--credentials-file; for a rediss:// URL, also set --tls-ca")
	}
	if n := strings.Count(list, ",") + 1; n > id.MaxMembers {
		return nil, fmt.Errorf("addr has %d addresses; at most %d are allowed", n, id.MaxMembers)
	}
	for text := range strings.SplitSeq(list, ",") {
		addr, err := s.parseAddr(strings.TrimSpace(text))
		if err != nil {
			return nil, err
		}
		if !slices.Contains(addrs, addr) {
			addrs = append(addrs, addr)
		}
	}
	return addrs, nil
}

// parseAddr returns the host and port of a node. The text may also be a URL, as dynamo dev
// prints it. The TLS files decide about TLS, so a URL with https needs them.
func (s *Access) parseAddr(text string) (string, error) {
	addr := text
	scheme, rest, isURL := strings.Cut(text, "://")
	if isURL && (scheme == "http" || scheme == "https") {
		addr = strings.TrimSuffix(rest, "/")
	}
	host, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	switch {
	case err != nil || strings.Contains(host, "/"):
		return "", fmt.Errorf("addr is %q; it must be host:port or http://host:port, such as %s", text, cli.DefaultAddr)
	case isURL && scheme == "https" && !s.HasTLS():
		return "", fmt.Errorf("addr is %q, which needs TLS; set --tls-ca to the certificate authority of the nodes", text)
	}
	return addr, nil
}

// AddrUsage describes the flag addr.
const AddrUsage = "addresses (host:port or URL) of any nodes of the cluster, separated by commas; DYNAMO_ADDR sets the default"

// AddrFromEnv returns the default of the flag addr.
func AddrFromEnv() string {
	list := os.Getenv(cli.EnvPrefix + "ADDR")
	if credentials.InAddress(list) { // the help shows the default; ParseAddrs still refuses it
		return "…" + list[strings.LastIndex(list, "@"):]
	}
	return cmp.Or(list, cli.DefaultAddr)
}

// GivenFlags returns the flags of a command line that choose the cluster and the user, each after a space. A command that
// a message suggests needs them, or it would go to another cluster.
func GivenFlags(cmd *cobra.Command) string {
	var text strings.Builder
	for _, name := range append(ProfileFlags(), profileFlag) {
		if cmd.Flags().Changed(name) {
			fmt.Fprintf(&text, " --%s %s", name, shell.Word(cmd.Flag(name).Value.String()))
		}
	}
	return text.String()
}
