package access

import (
	"cmp"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/auth/secret"
)

// newSecret returns the command dynamo secret with its subcommands.
func newSecret() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "secret",
		Short: "Create a cluster secret, or print its password or CA",
		Long: `One secret secures a cluster. Give all nodes the same file (dynamo serve
--secret-file). They derive a certificate authority (CA) from it, issue their
own certificates, and accept only peers that have the secret.

Clients get the CA's certificate and the password of the user default, but not
the secret. With these they can read and write, but cannot act as nodes.`,
		Example: `  dynamo secret new > dynamo.secret
  dynamo secret password --secret-file dynamo.secret
  dynamo secret ca --secret-file dynamo.secret > ca.pem`,
		Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newSecretNew(), newSecretPassword(), newSecretCA())
	return cmd
}

func newSecretNew() *cobra.Command {
	return &cobra.Command{
		Use:   "new",
		Short: "Print a new cluster secret",
		Long: `Print a new random secret. Redirect the output to a file, and copy that file to
all nodes. The command makes the file readable only by its owner.`,
		Example: `  dynamo secret new > dynamo.secret`,
		Args:    cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return cli.PrintSecret(cmd, func() error { return cli.Write(cmd, secret.New().Line()) })
		},
	}
}

func newSecretPassword() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "password",
		Short: "Print the password of the user default",
		Long: `Print the password of the user default, who has all rights. This user exists
only if the nodes have no users file. If the file has several secrets, the
command prints the password of the first one.`,
		Example: `  dynamo secret password --secret-file dynamo.secret`,
	}
	return withSecrets(cmd, func(secrets secret.List) error {
		return cli.PrintSecret(cmd, func() error { return cli.Write(cmd, secrets[0].Password()+"\n") })
	})
}

func newSecretCA() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "ca",
		Short: "Print the certificate of the cluster's CA",
		Long: `Print the certificate with which clients verify the nodes. It is public, and
never expires. If the file has several secrets, the command prints a certificate
for each of them.`,
		Example: `  dynamo secret ca --secret-file dynamo.secret > ca.pem`,
	}
	return withSecrets(cmd, func(secrets secret.List) error {
		authorities, err := secrets.Authorities()
		if err != nil {
			return err
		}
		var text []byte
		for _, a := range authorities {
			text = append(text, a.PEM()...)
		}
		return cli.Write(cmd, text)
	})
}

// withSecrets makes a command read the secret file, and pass its secrets to show.
func withSecrets(cmd *cobra.Command, show func(secret.List) error) *cobra.Command {
	named := cmd.Flags().String("secret-file", "",
		"file with the cluster secret; if empty, that of DYNAMO_SECRET_FILE, or of the node's settings in DYNAMO_CONFIG or /etc/dynamo.yaml")
	cmd.Args = cli.Arguments(0, 0)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path := cmp.Or(*named, remote.OwnSecretFile())
		if path == "" {
			return cli.Usagef(cmd, "no file specified; set --secret-file, such as --secret-file dynamo.secret")
		}
		secrets, err := secret.Read(path)
		if err != nil {
			return cli.Exit(cli.ExitUsage, err)
		}
		return show(secrets)
	}
	return cmd
}
