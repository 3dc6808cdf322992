package cli

import (
	"cmp"
	"errors"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/dynamo-kv/dynamo/internal/model/space"
)

// EnvPrefix is the prefix of environment variables: DYNAMO_REQUEST_TIMEOUT is --request-timeout.
const EnvPrefix = "DYNAMO_"

// DefaultAddr is the default address of a node, for dynamo serve and for clients.
const DefaultAddr = "127.0.0.1:7171"

// FlagError adds the exit code to an error of the flag parser.
func FlagError(cmd *cobra.Command, err error) error {
	if invalid, ok := errors.AsType[*pflag.InvalidValueError](err); ok {
		return Usagef(cmd, "%v", BadValue(invalid.GetFlag(), invalid.GetValue()))
	}
	return Usagef(cmd, "%v", err)
}

// BadValue returns the error for a text that is invalid for a flag, or for the setting with
// its name.
func BadValue(f *pflag.Flag, text string) error {
	allowed := "a different kind of value"
	switch f.Value.Type() {
	case "bool":
		allowed = "true or false"
	case "duration", "durationSlice":
		allowed = "a duration with a unit, such as 300ms, 2s or 1m"
	case "int", "int64":
		allowed = "an integer"
	case "uint32", "uint64":
		allowed = "an integer of at least 0"
	case "float64":
		allowed = "a number"
	case "size":
		allowed = "a number of bytes, or a size such as 500kB, 128MiB or 1.5GiB"
	}
	return fmt.Errorf("%s is %q; it must be %s", f.Name, text, allowed)
}

// AllowUnits lets an integer flag for a number of bytes also take a size such as 128MiB.
func AllowUnits(f *pflag.Flag) { f.Value = sizeValue{f.Value} }

type sizeValue struct{ pflag.Value }

// Set implements pflag.Value.
func (v sizeValue) Set(text string) error {
	if _, err := strconv.ParseInt(text, 0, 64); err == nil {
		return v.Value.Set(text)
	}
	bytes, ok := space.ParseSize(text)
	if !ok {
		return strconv.ErrSyntax
	}
	return v.Value.Set(strconv.FormatUint(bytes, 10))
}

// Type implements pflag.Value.
func (sizeValue) Type() string { return "size" }

// Arguments returns a check for the number of arguments.
func Arguments(least, most int) cobra.PositionalArgs {
	return func(cmd *cobra.Command, args []string) error {
		switch {
		case len(args) > most && most == 0:
			return Usagef(cmd, "%s takes no arguments, but got %q", cmd.Name(), args[0])
		case len(args) > most:
			return Usagef(cmd, "there are %d arguments; the limit is %d; quote arguments with spaces: %s", len(args), most, cmd.Use)
		case len(args) < least:
			return Usagef(cmd, "an argument is missing: %s", cmd.Use)
		}
		return nil
	}
}

// Between returns an error unless the value of a flag is within its limits.
func Between[N cmp.Ordered](name string, value, least, most N) error {
	return Require(value >= least && value <= most, "%s is %v; it must be between %v and %v", name, value, least, most)
}

// Require returns an error unless ok is true. Use cmp.Or for the first fault of several checks.
func Require(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}
