package access

import (
	"errors"
	"io/fs"
	"os"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/remote"
	"github.com/dynamo-kv/dynamo/internal/osutil/shell"
)

// newProfile returns the command dynamo profile with its subcommands.
func newProfile() *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "profile",
		Short: "Show or save the default addresses and files for commands",
		Long: `Show the profile: your defaults for --addr, --tls-ca, --tls-cert, --tls-key,
--credentials-file and --secret-file. With it, commands such as 'dynamo status'
need no flags. Nodes do not read it, and it exists only after you have saved it.

It is the YAML file dynamo/profile.yaml in your configuration folder, which is
~/.config on Linux. DYNAMO_PROFILE names another file, such as one for each
cluster. In scripts that must not use it, set DYNAMO_PROFILE=off.

Flags and environment variables override the profile. If you set a certificate,
a key or credentials that way, all three are ignored in the profile. If you set
a CA or a secret file, the whole profile is ignored, because it may be for
another cluster.

Without a profile and without these flags, commands on a node use the address
and the secret-file in its settings: /etc/dynamo.yaml, or DYNAMO_CONFIG.`,
		Example: `  dynamo profile
  dynamo profile save --addr 10.0.0.1:7171,10.0.0.2:7171 --tls-ca certs/ca.pem
  dynamo profile remove`,
		Args: cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error { return showProfile(cmd, asJSON) },
	}
	cmd.Flags().BoolVar(&asJSON, "json", false, `print {"file","exists","flags"}`)
	cmd.AddCommand(newProfileSave(), newProfileRemove())
	return cmd
}

// profilePath returns the path of the profile that these commands show and change.
func profilePath() (string, error) {
	path, err := remote.ProfilePath(os.Getenv(cli.EnvPrefix + "PROFILE"))
	return path, cli.Exit(cli.ExitUsage, err)
}

// shownProfile is the output of dynamo profile --json.
type shownProfile struct {
	File   string         `json:"file"`
	Exists bool           `json:"exists"`
	Flags  remote.Profile `json:"flags"`
}

func showProfile(cmd *cobra.Command, asJSON bool) error {
	path, err := profilePath()
	if err != nil {
		return err
	}
	p, err := remote.ReadProfile(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return cli.Exit(cli.ExitUsage, err)
	}
	shown := shownProfile{File: path, Exists: err == nil, Flags: remote.Profile{}}
	var b cli.Page
	if shown.Exists {
		b.Linef("profile %s", shell.Word(path))
	} else {
		b.Linef("There is no profile %s. 'dynamo profile save' writes it.", shell.Word(path))
	}
	rows := [][]string{{"FLAG", "DEFAULT"}}
	for _, name := range remote.ProfileFlags() {
		if value, ok := p[name]; ok {
			shown.Flags[name], rows = value, append(rows, []string{"--" + name, value})
		}
	}
	b.Section(rows)
	return cli.PrintResult(cmd, asJSON, shown, b.String())
}

func newProfileSave() *cobra.Command {
	var addr string
	var files remote.Access
	var overwrite bool
	cmd := &cobra.Command{
		Use:   "save",
		Short: "Save addresses and files as the profile",
		Long: `Check that the files can be used, and save these flags as the profile. They
become the default for all commands that you run, even in scripts. The profile
stores only paths, so leave the files where they are.`,
		Example: `  dynamo profile save --addr 10.0.0.1:7171 --tls-ca certs/ca.pem \
    --tls-cert certs/alice.pem --tls-key certs/alice-key.pem`,
		Args: cli.Arguments(0, 0),
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&addr, "addr", remote.AddrFromEnv(), remote.AddrUsage)
	files.RegisterFiles(cmd)
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "replace the profile if it exists")
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		path, err := freeProfilePath(overwrite)
		if err != nil {
			return err
		}
		p, err := files.Profile(addr)
		if err != nil {
			return cli.Usage(cmd, err)
		}
		if err := p.Save(path); err != nil {
			return cli.Exitf(cli.ExitNotDone, "save the profile: %w", err)
		}
		return showProfile(cmd, false)
	}
	return cmd
}

// freeProfilePath returns the path for a new profile. It returns an error if one exists and must stay.
func freeProfilePath(overwrite bool) (string, error) {
	path, err := profilePath()
	if err != nil {
		return "", err
	}
	if _, err := os.Lstat(path); err == nil && !overwrite {
		return "", cli.Exitf(cli.ExitUsage, "the profile %s exists; --overwrite replaces it, and 'dynamo profile' shows it", path)
	}
	return path, nil
}

func newProfileRemove() *cobra.Command {
	return &cobra.Command{
		Use:     "remove",
		Short:   "Remove the profile, but not the files that it names",
		Example: `  dynamo profile remove`,
		Args:    cli.Arguments(0, 0),
		RunE: func(cmd *cobra.Command, _ []string) error {
			path, err := profilePath()
			if err != nil {
				return err
			}
			switch err := os.Remove(path); {
			case errors.Is(err, fs.ErrNotExist):
				return cli.Printf(cmd, "There is no profile %s.\n", shell.Word(path))
			case err != nil:
				return cli.Exit(cli.ExitNotDone, err)
			}
			return cli.Printf(cmd, "The profile %s was removed.\n", shell.Word(path))
		},
	}
}
