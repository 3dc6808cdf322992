package released

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"

	compiled "github.com/dynamo-kv/dynamo/test/internal/program"
)

// setting matches a setting in a YAML file, with the elements of a list.
var setting = regexp.MustCompile(`(?m)^([a-z-]+):(.*(?:\n  - .*)*)$`)

// settings returns the settings of a YAML file with their values as YAML.
func settings(text string) map[string]string {
	all := make(map[string]string)
	for _, s := range setting.FindAllStringSubmatch(text, -1) {
		all[s[1]] = s[2]
	}
	return all
}

// shownSettings returns the settings with which a node would run.
func shownSettings(ctx context.Context, program string, env []string, args ...string) (map[string]string, error) {
	shown, err := compiled.Output(command(ctx, program, env, append([]string{"serve", "--print-config"}, args...)...))
	return settings(shown), err
}

// CheckSettings checks that a program understands each setting of a configuration file, from the
// file, from flags and from environment variables. more has further flags.
func CheckSettings(ctx context.Context, program, file string, more ...string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	want := settings(string(text))
	var flags, env []string
	for name, value := range want {
		value = strings.ReplaceAll(strings.TrimPrefix(value, "\n  - "), "\n  - ", ",")
		value = strings.TrimSpace(value)
		flags = append(flags, "--"+name+"="+value)
		env = append(env, "DYNAMO_"+strings.ToUpper(strings.ReplaceAll(name, "-", "_"))+"="+value)
	}
	var faults []error
	for by, run := range map[string]struct{ env, args []string }{
		"the file":              {nil, []string{"--config", file}},
		"flags":                 {nil, flags},
		"environment variables": {env, nil},
	} {
		got, err := shownSettings(ctx, program, run.env, append(run.args, more...)...)
		faults = append(faults, err)
		for name, value := range want {
			if err == nil && got[name] != value {
				faults = append(faults, fmt.Errorf("%s, set by %s to%s, is%s", name, by, value, got[name]))
			}
		}
	}
	return errors.Join(faults...)
}

// SettingsGaps returns an error for each setting of a program that a configuration file lacks, or has with the default
// value.
func SettingsGaps(ctx context.Context, program, file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	shown, err := shownSettings(ctx, program, nil)
	if err != nil {
		return err
	}
	var faults []error
	given := settings(string(text))
	for name, value := range shown {
		switch other, ok := given[name]; {
		case name == "secret-file": // a node cannot have it together with the certificates in the file
		case !ok:
			faults = append(faults, fmt.Errorf("%s lacks the setting %s; add it with another value than%s", file, name, value))
		case other == value:
			faults = append(faults, fmt.Errorf("%s has the default value of %s; choose another one than%s", file, name, value))
		}
	}
	return errors.Join(faults...)
}
