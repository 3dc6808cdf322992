package remote

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

const (
	// profileFlag names the file of the profile. Only commands with this flag use one.
	profileFlag = "profile"
	// profileOff is the value of that flag for no profile.
	profileOff = "off"

	// offlineKey is the annotation of a command with the name of a flag that makes it ask no cluster.
	offlineKey = "offline flag"
	// usedKey is the annotation of a command with a line that says what the profile has set.
	usedKey = "profile used"
)

// ProfilePath returns the path of the profile for a value of --profile. If that is empty, the profile is in
// the user's configuration folder.
func ProfilePath(named string) (string, error) {
	switch {
	case strings.EqualFold(named, profileOff):
		return "", errors.New("the profile is turned off; unset DYNAMO_PROFILE")
	case named != "":
		return named, nil
	}
	folder, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("this user has no configuration folder (%w); name a file with DYNAMO_PROFILE", err)
	}
	return filepath.Join(folder, "dynamo", "profile.yaml"), nil
}

// NoProfileWith keeps a command from reading the profile if a boolean flag is set, with which it asks no
// cluster of the user.
func NoProfileWith(cmd *cobra.Command, flag string) { annotate(cmd, offlineKey, flag) }

// UseProfile sets the flags of a command that neither the command line nor the environment has set. Only the
// root command calls it, so tests of single commands never read the profile of the user.
func UseProfile(cmd *cobra.Command) error {
	if !mayUseProfile(cmd) {
		return nil
	}
	path := profileFor(cmd)
	if path == "" {
		return useOwnNode(cmd)
	}
	p, err := ReadProfile(path)
	if err != nil {
		return &cli.Error{Code: cli.ExitUsage, Err: err, Hint: "'--profile off' runs the command without a profile."}
	}
	var used []string
	for _, name := range openFlags(cmd.Flags()) {
		if value, ok := p[name]; ok {
			if err := cmd.Flags().Lookup(name).Value.Set(value); err != nil {
				return cli.Exitf(cli.ExitUsage, "the profile %s: %s: %w", path, name, err)
			}
			used = append(used, "--"+name)
		}
	}
	if len(used) > 0 {
		annotate(cmd, usedKey, fmt.Sprintf("The profile %s has set %s. '--profile off' ignores it.", path, strings.Join(used, ", ")))
	}
	return nil
}

// mayUseProfile reports whether a command asks a cluster, and may take defaults from files.
func mayUseProfile(cmd *cobra.Command) bool {
	flags := cmd.Flags()
	named, err := flags.GetString(profileFlag)
	offline, _ := flags.GetBool(cmd.Annotations[offlineKey])               // false without such a flag
	hasAuthority := isGiven(flags, "tls-ca") || isGiven(flags, secretFlag) // it may be that of another cluster
	return err == nil && !strings.EqualFold(named, profileOff) && !offline && !hasAuthority
}

// profileFor returns the path of the profile that a command must read, or nothing.
func profileFor(cmd *cobra.Command) string {
	named := cmd.Flag(profileFlag).Value.String()
	path, err := ProfilePath(named)
	if err != nil {
		return ""
	}
	if _, err := os.Stat(path); err != nil && named == "" { // also if HOME is that of another user, as after su
		return ""
	}
	return path
}

// openFlags returns the flags that the profile may set. The certificate, its key and the credentials together
// say who the client is, so the profile sets none of them if one is given.
func openFlags(flags *pflag.FlagSet) []string {
	open := []string{"tls-ca", secretFlag}
	if !isGiven(flags, "addr") {
		open = slices.Insert(open, 0, "addr")
	}
	identity := []string{"tls-cert", "tls-key", "credentials-file"}
	if !isGiven(flags, "credentials") && !slices.ContainsFunc(identity, func(name string) bool { return isGiven(flags, name) }) {
		open = append(open, identity...)
	}
	return open
}

// isGiven reports whether the command line or the environment has a value for a flag.
func isGiven(flags *pflag.FlagSet, name string) bool {
	return flags.Changed(name) || os.Getenv(variableOf(name)) != ""
}

// variableOf returns the name of the environment variable for a flag.
func variableOf(flag string) string {
	return cli.EnvPrefix + strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}

func annotate(cmd *cobra.Command, key, value string) {
	if cmd.Annotations == nil {
		cmd.Annotations = map[string]string{}
	}
	cmd.Annotations[key] = value
}

// MentionProfile adds to the error of a command which flags the profile has set. It leaves errors alone that
// a wrong address or a wrong file cannot cause, such as a missing quorum.
func MentionProfile(cmd *cobra.Command, err error) error {
	used := cmd.Annotations[usedKey]
	e, ok := errors.AsType[*cli.Error](err)
	if used == "" || !ok || !slices.Contains([]int{cli.ExitUsage, cli.ExitUnknown, cli.ExitUnreachable}, e.Code) {
		return err
	}
	return &cli.Error{Code: e.Code, Err: err, Hint: strings.TrimSpace(e.Hint + "\n" + used)}
}
