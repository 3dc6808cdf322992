// Package seeded lets random properties begin with the same seed in each run, so that a test which
// passes today does not fail tomorrow without a change. Each package that tests with rapid imports
// it. The flag -rapid.seed chooses another seed, and -rapid.seed=0 a random one.
// The quick tests check fewer cases of each property than the long tests.
package seeded

import (
	"flag"
	"os"

	_ "pgregory.net/rapid" // defines the flags

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// Tests parse their flags after this.
func init() { //nolint:gochecknoinits // the only point between the definition of the flag and its first use
	setDefault("rapid.seed", "RAPID_SEED", "1")
	setDefault("rapid.checks", "RAPID_CHECKS", long.Or("100", "20"))
}

// setDefault sets a flag of rapid, unless its environment variable has set it.
func setDefault(name, variable, value string) {
	if os.Getenv(variable) != "" {
		return
	}
	if err := flag.Set(name, value); err != nil {
		panic(err)
	}
}
