package serve

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	yamlv3 "go.yaml.in/yaml/v3"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/host/settings"
	"github.com/dynamo-kv/dynamo/internal/osutil/textfile"
)

// nodeSettings has all settings of dynamo serve.
type nodeSettings struct {
	id, listen string
	config     *dynamo.Config // its fields are the settings in package settings
	log        cli.Logging
	debug      string // address of the debug server; empty if it is off
	file       string
	print      bool
	given      map[string]bool // names of the flags that were set on the command line, in the environment or in the file
}

// register adds the flags of all settings, with their defaults.
func (s *nodeSettings) register(cmd *cobra.Command) {
	flags := cmd.Flags()
	flags.SortFlags = false
	flags.StringVar(&s.id, "id", "", "name of this node; it must be unique in the cluster and stay the same (required)")
	flags.StringVar(&s.listen, "listen", cli.DefaultAddr, "host:port for clients and other nodes; port 0 means any free port")
	s.config = dynamo.DefaultConfig()
	all := settings.All()
	for _, one := range all {
		register(flags, one.In(s.config), one.Flag, withFlags(all, one.Description()))
		if one.Limits != nil && one.Limits.Names != nil {
			f := flags.Lookup(one.Flag)
			f.Value = namedNumber{one.In(s.config).(*int), one.Limits.Names}
			f.DefValue = f.Value.String()
		}
		if one.IsSize() {
			cli.AllowUnits(flags.Lookup(one.Flag))
		}
	}
	s.log.Register(cmd)
	flags.StringVar(&s.debug, "debug-addr", "", "host:port on loopback for /debug/pprof; empty means off")
	flags.StringVar(&s.file, "config", "", "YAML file with settings, named after the flags")
	flags.BoolVar(&s.print, "print-config", false, "print the resulting settings as YAML and exit")
}

// register adds a flag for the variable that target points to. The variable has the
// default.
func register(flags *pflag.FlagSet, target any, name, usage string) {
	switch p := target.(type) {
	case *int:
		flags.IntVar(p, name, *p, usage)
	case *int64:
		flags.Int64Var(p, name, *p, usage)
	case *uint32:
		flags.Uint32Var(p, name, *p, usage)
	case *float64:
		flags.Float64Var(p, name, *p, usage)
	case *bool:
		flags.BoolVar(p, name, *p, usage)
	case *string:
		flags.StringVar(p, name, *p, usage)
	case *time.Duration:
		flags.DurationVar(p, name, *p, usage)
	case *[]time.Duration:
		flags.DurationSliceVar(p, name, *p, usage)
	case *[]string:
		flags.StringSliceVar(p, name, *p, usage)
	default:
		panic(fmt.Sprintf("the setting %s has the type %T, which is not supported", name, target))
	}
	f := flags.Lookup(name)
	if list, ok := f.Value.(listValue); ok {
		f.Value = spacedList{list}
	}
}

// listValue is the value of a flag that has a list.
type listValue interface {
	pflag.Value
	pflag.SliceValue
}

// spacedList is a list on the command line that is read like those in the file and the environment.
type spacedList struct{ listValue }

// Set implements pflag.Value.
func (l spacedList) Set(text string) error { return l.listValue.Set(strings.Join(itemsOf(text), ",")) }

// itemsOf returns the items between commas, without spaces around them and without empty ones.
func itemsOf(text string) (items []string) {
	for item := range strings.SplitSeq(text, ",") {
		if item = strings.TrimSpace(item); item != "" {
			items = append(items, item)
		}
	}
	return items
}

// commandOnly returns the flags that cannot be set in a file or in the environment.
func commandOnly() []string { return []string{"config", "print-config", "help"} }

// settingFlags returns the other flags.
func settingFlags(cmd *cobra.Command) (flags []*pflag.Flag) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if !slices.Contains(commandOnly(), f.Name) {
			flags = append(flags, f)
		}
	})
	return flags
}

// Flags returns the flags for the settings of a node, for a command that passes them to dynamo serve.
// check returns the faults of their values.
func Flags() (flags []*pflag.Flag, check func() error) {
	var s nodeSettings
	cmd := &cobra.Command{}
	s.register(cmd)
	return settingFlags(cmd), func() error {
		if err := s.config.Validate(); err != nil {
			return errors.New(explainConfig(err))
		}
		return nil
	}
}

// load reads the settings from the file and the environment. Flags override the
// environment, the environment overrides the file, and the file overrides the defaults.
func (s *nodeSettings) load(cmd *cobra.Command) error {
	s.given = map[string]bool{}
	cmd.Flags().Visit(func(f *pflag.Flag) { s.given[f.Name] = true })
	environment, unknown := readEnvironment(cmd.Flags(), os.Environ())
	for _, name := range unknown {
		cmd.PrintErrf("dynamo: warning: the environment variable %s is not a setting and is ignored\n", name)
	}
	if path, ok := os.LookupEnv(cli.EnvPrefix + "CONFIG"); ok && !s.given["config"] {
		s.file = path
	}
	if s.file != "" {
		values, err := readFile(s.file)
		if err != nil {
			return cli.Usage(cmd, err)
		}
		if err := s.apply(cmd.Flags(), values); err != nil {
			return cli.Usagef(cmd, "%s: %v", s.file, err)
		}
	}
	if err := s.apply(cmd.Flags(), environment); err != nil {
		return cli.Usagef(cmd, "the environment: %v", err)
	}
	s.lowerWords()
	return nil
}

// lowerWords changes settings whose value is one of a few words to lower case.
func (s *nodeSettings) lowerWords() {
	words := []*string{&s.log.Level, &s.log.Format}
	for _, one := range settings.All() {
		if one.Limits != nil && one.Limits.Words != nil {
			words = append(words, one.In(s.config).(*string))
		}
	}
	for _, word := range words {
		*word = strings.ToLower(*word)
	}
}

// readEnvironment returns the settings in the environment, and the names of unknown
// variables with the prefix. These are no error, because a variable may belong to another
// program called dynamo.
func readEnvironment(flags *pflag.FlagSet, environment []string) (values []setting, unknown []string) {
	for _, variable := range environment {
		name, value, _ := strings.Cut(variable, "=")
		key, ok := strings.CutPrefix(name, cli.EnvPrefix)
		if !ok {
			continue
		}
		key = strings.ReplaceAll(strings.ToLower(key), "_", "-")
		switch {
		case flags.Lookup(key) != nil && !slices.Contains(commandOnly(), key):
			values = append(values, setting{name: key, text: value})
		case !slices.Contains([]string{"config", "addr", "credentials", "credentials-file", "profile", "lock-token"}, key): // load reads the first one, and clients the others
			unknown = append(unknown, name)
		}
	}
	slices.Sort(unknown)
	return values, unknown
}

// apply sets the flags that are not on the command line.
func (s *nodeSettings) apply(flags *pflag.FlagSet, values []setting) error {
	var faults []error
	for i := range values {
		v := &values[i]
		switch f := flags.Lookup(v.name); {
		case errors.Is(v.err, errNested):
			faults = append(faults, v.errorf("%s: %w", v.name, v.err))
		case f == nil || slices.Contains(commandOnly(), v.name):
			faults = append(faults, v.errorf("there is no setting %q; settings are named after the flags of 'dynamo serve'", v.name))
		case !f.Changed: // only the command line sets this
			if err := set(f, v); err != nil {
				faults = append(faults, v.errorf("%w", err))
			}
			s.given[v.name] = true
		}
	}
	return errors.Join(faults...)
}

// set replaces the value of a flag, including that of a list.
func set(f *pflag.Flag, v *setting) error {
	list, isList := f.Value.(pflag.SliceValue)
	switch {
	case v.err != nil:
		return fmt.Errorf("%s: %w", f.Name, v.err)
	case v.list && !isList:
		return fmt.Errorf("%s is a list; it must be a single value", f.Name)
	case isList && list.Replace(itemsOf(v.text)) != nil, !isList && f.Value.Set(v.text) != nil:
		return cli.BadValue(f, v.text)
	}
	return nil
}

// explainConfig returns the text of a configuration error, with one fault per line and with
// flags instead of fields.
func explainConfig(err error) string {
	kind := dynamo.ErrInvalidConfig.Error()
	faults := strings.ReplaceAll(withFlags(settings.All(), err.Error()), kind+": ", "")
	return kind + ":\n  " + strings.ReplaceAll(faults, "\n", "\n  ")
}

// fieldName matches names such as N and Retry.MaxDelay.
var fieldName = regexp.MustCompile(`\b[A-Z]\w*(\.[A-Z]\w*)?`)

// withFlags replaces the fields of dynamo.Config in a text by their flags. all has the settings.
func withFlags(all []settings.Setting, text string) string {
	return fieldName.ReplaceAllStringFunc(text, func(name string) string {
		for _, one := range all {
			if one.Field == name {
				return one.Flag
			}
		}
		return name
	})
}

// yaml returns the settings as a file for --config.
func (s *nodeSettings) yaml(cmd *cobra.Command) ([]byte, error) {
	doc := &yamlv3.Node{Kind: yamlv3.MappingNode}
	for _, f := range settingFlags(cmd) {
		var value yamlv3.Node
		if err := value.Encode(valueOf(f)); err != nil {
			return nil, err
		}
		key := &yamlv3.Node{Kind: yamlv3.ScalarNode, Value: f.Name, HeadComment: "# " + f.Usage}
		doc.Content = append(doc.Content, key, &value)
	}
	var out bytes.Buffer
	e := yamlv3.NewEncoder(&out)
	e.SetIndent(2)
	if err := errors.Join(e.Encode(doc), e.Close()); err != nil {
		return nil, err
	}
	return textfile.Enclose(out.Bytes()), nil
}

// valueOf returns the value of a flag for YAML.
func valueOf(f *pflag.Flag) any {
	if list, ok := f.Value.(pflag.SliceValue); ok {
		return list.GetSlice()
	}
	text := f.Value.String()
	switch f.Value.Type() {
	case "int", "int64", "uint32", "float64", "bool", "size":
		return &yamlv3.Node{Kind: yamlv3.ScalarNode, Value: text} // without quotes
	}
	return text
}
