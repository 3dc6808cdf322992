// Package seeded lets random properties begin with the same seed in each run, so that a test which
// passes today does not fail tomorrow without a change. Each package that tests with rapid imports
// it. The flag -rapid.seed chooses another seed, and -rapid.seed=0 a random one.
package seeded

import (
	"flag"

	_ "pgregory.net/rapid" // defines the flag
)

// Tests parse their flags after this.
func init() { //nolint:gochecknoinits // the only point between the definition of the flag and its first use
	const name = "rapid.seed"
	if flag.Lookup(name).Value.String() != "0" { // RAPID_SEED has set it
		return
	}
	if err := flag.Set(name, "1"); err != nil {
		panic(err)
	}
}
