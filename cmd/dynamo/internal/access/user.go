package access

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/auth/users"
)

// userFile has the flag of the commands for users.
type userFile struct{ path string }

// newUser returns the command dynamo user.
func newUser() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "Edit the users file",
		Long: `Edit the file that says who may use a cluster (dynamo serve --users). Copy the
file to all nodes. They reload it when it changes.

Each line has a name, the hash of the secret and the rights:

  read    get and list keys; a backup needs read for all keys
  write   put and delete keys; a restore needs read and write for its keys
  admin   explain keys; changing the cluster needs admin for all keys

A right covers all keys, or those with certain prefixes, as in read=cart/,user/.
Write spaces, commas and % in a prefix as %20, %2C and %25. To limit a right to
databases, list them after @, as in write@2 or read@0,4-6=cart/. The numbers are
those of Redis clients: 0 to 15, and 100 for the ordinary keys and the rows.
List 100 together with 0. Every user may see the status, the metrics and the
node addresses.`,
		Example: `  dynamo user add ann read=cart/ write=cart/ --users users.txt > ann.secret
  dynamo get cart/17 --credentials-file ann.secret`,
	}
	cmd.AddCommand(newUserAdd(), newUserRemove(), newUserList())
	return cmd
}

// register adds the flag and its check.
func (f *userFile) register(cmd *cobra.Command) {
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&f.path, "users", os.Getenv(cli.EnvPrefix+"USERS"), "users file; DYNAMO_USERS sets the default (required)")
	cmd.PreRunE = func(cmd *cobra.Command, _ []string) error {
		return cli.Usage(cmd, cli.Require(f.path != "", "no file specified; set --users, such as --users users.txt"))
	}
}

// addition has the flags of dynamo user add.
type addition struct {
	userFile
	secretFile       string
	replace, without bool
}

func newUserAdd() *cobra.Command {
	var a addition
	cmd := &cobra.Command{
		Use:   "add NAME [RIGHT...]",
		Short: "Add a user, and print the credentials",
		Long: `Add a user, and print NAME:SECRET with a new random secret. The file stores only
its hash. Redirect the output to a file for --credentials-file. The command
makes that file readable only by its owner.

To use your own secret, put it into a file, and pass that with --secret-file. A
user without a secret needs a client certificate with the user's name.`,
		Example: `  dynamo user add ann read=cart/ write=cart/ --users users.txt > ann.secret
  dynamo user add cache read@2 write@2 --users users.txt
  dynamo user add ops read write admin --users users.txt
  dynamo user add ann read --replace --users users.txt`,
		Args: cli.Arguments(1, 1+maxRights),
	}
	a.register(cmd)
	cmd.Flags().StringVar(&a.secretFile, "secret-file", "", "file with this user's password, not the cluster secret; nothing is printed")
	cmd.Flags().BoolVar(&a.without, "no-secret", false, "the user has no secret, and needs a client certificate")
	cmd.Flags().BoolVar(&a.replace, "replace", false, "give an existing user these rights; the secret is kept unless a flag changes it")
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return a.run(cmd, args[0], args[1:]) }
	return cmd
}

// maxRights limits the arguments for rights. Each of them can have many prefixes.
const maxRights = 100

// run adds or replaces a user.
func (a *addition) run(cmd *cobra.Command, name string, texts []string) error {
	if a.without && a.secretFile != "" {
		return cli.Usagef(cmd, "--no-secret and --secret-file are mutually exclusive; use one of them")
	}
	if err := users.CheckName(name); err != nil {
		return cli.Usage(cmd, err)
	}
	rights, err := users.ParseTypedRights(texts)
	if err != nil {
		return cli.Usage(cmd, err)
	}
	printed := ""
	err = users.Edit(a.path, func(f *users.File) error {
		before := f.Find(name)
		switch {
		case before != nil && !a.replace:
			return fmt.Errorf("the user %s exists; --replace changes the rights", name)
		case before == nil && a.replace:
			return fmt.Errorf("there is no user %s; omit --replace to add one", name)
		case before == nil:
			before = &users.User{Name: name}
		}
		next := *before
		next.Rights = rights
		printed, err = a.setSecret(&next)
		f.Set(&next)
		return err
	})
	if err != nil || printed == "" {
		return cli.Exit(cli.ExitUsage, err)
	}
	return cli.PrintSecret(cmd, func() error { return cli.Write(cmd, printed) })
}

// setSecret sets the hash of a user's secret. It returns the text to print, which has a secret that it has made.
func (a *addition) setSecret(u *users.User) (printed string, err error) {
	switch {
	case a.without:
		u.Hash = ""
	case a.secretFile != "":
		secret, err := users.ReadSecret(a.secretFile)
		if err != nil {
			return "", err
		}
		u.Hash, err = users.Hash(secret)
		return "", err
	case !a.replace:
		secret := users.NewSecret()
		u.Hash, err = users.Hash(secret)
		return u.Name + ":" + secret + "\n", err
	}
	return "", nil
}

func newUserRemove() *cobra.Command {
	var f userFile
	cmd := &cobra.Command{
		Use:     "remove NAME",
		Short:   "Remove a user",
		Example: `  dynamo user remove ann --users users.txt`,
		Args:    cli.Arguments(1, 1),
	}
	f.register(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if _, err := os.Stat(f.path); errors.Is(err, fs.ErrNotExist) {
			return cli.Exitf(cli.ExitUsage, "there is no file %s", f.path)
		}
		return cli.Exit(cli.ExitUsage, users.Edit(f.path, func(f *users.File) error {
			return cli.Require(f.Remove(args[0]), "there is no user %q", args[0])
		}))
	}
	return cmd
}

// listedUser is a user in the output of dynamo user list --json.
type listedUser struct {
	Name   string   `json:"name"`
	Secret bool     `json:"secret"` // false: the user needs a client certificate
	Rights []string `json:"rights"`
}

func newUserList() *cobra.Command {
	var f userFile
	var asJSON bool
	cmd := &cobra.Command{
		Use:     "list",
		Short:   "List the users and their rights",
		Example: `  dynamo user list --users users.txt`,
		Args:    cli.Arguments(0, 0),
	}
	f.register(cmd)
	cmd.Flags().BoolVar(&asJSON, "json", false, `print {"users":[{"name","secret","rights"}]}; secret is false if the user needs a client certificate`)
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		file, err := users.ReadFile(f.path)
		if err != nil {
			return cli.Exit(cli.ExitUsage, err)
		}
		listed := []listedUser{}
		for _, u := range file.Users() {
			listed = append(listed, listedUser{u.Name, u.Hash != "", strings.Fields(u.Rights.Describe())})
		}
		return cli.PrintResult(cmd, asJSON, map[string][]listedUser{"users": listed}, userTable(listed))
	}
	return cmd
}

func userTable(listed []listedUser) string {
	rows := [][]string{{"USER", "PROVEN BY", "RIGHTS"}}
	for _, u := range listed {
		proof := "secret"
		if !u.Secret {
			proof = "certificate"
		}
		rows = append(rows, []string{u.Name, proof, strings.Join(u.Rights, " ")})
	}
	var b cli.Page
	b.Table(rows)
	return b.String()
}
