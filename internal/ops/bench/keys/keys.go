package keys

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// Distribution determines how frequent each key is.
type Distribution string

// The distributions.
const (
	// Uniform selects all keys equally often.
	Uniform Distribution = "uniform"
	// Zipfian selects a few keys much more often than the others. They are spread over all
	// keys.
	Zipfian Distribution = "zipfian"
	// Latest selects newer keys more often than older ones.
	Latest Distribution = "latest"
)

// Distributions returns all of them.
func Distributions() []Distribution { return []Distribution{Uniform, Zipfian, Latest} }

// Parse returns the distribution with this name.
func Parse(name string) (Distribution, error) {
	names := make([]string, 0, len(Distributions()))
	for _, d := range Distributions() {
		if string(d) == name {
			return d, nil
		}
		names = append(names, string(d))
	}
	return "", fmt.Errorf("distribution is %q; %s are allowed", name, strings.Join(names, ", "))
}

// Chooser selects random keys. Keys have numbers from 0, in the order in which they were
// first written. A Chooser is not safe for concurrent use.
type Chooser struct {
	distribution Distribution
	random       *rand.Rand
	loaded       uint64 // number of keys at the start
	zipf         zipf
	shuffle      shuffle
}

// NewChooser returns a chooser for loaded keys, at least one.
func NewChooser(d Distribution, loaded uint64, random *rand.Rand) *Chooser {
	if loaded == 0 {
		panic("keys: NewChooser needs at least one key")
	}
	return &Chooser{
		distribution: d, random: random, loaded: loaded,
		zipf: newZipf(Exponent), shuffle: newShuffle(loaded),
	}
}

// Next returns a random key. written is the current number of keys. Only Latest selects keys
// that were written after the start.
func (c *Chooser) Next(written uint64) uint64 {
	switch c.distribution {
	case Latest:
		written = max(written, c.loaded)
		return written - c.zipf.next(c.random, written)
	case Zipfian:
		return c.shuffle.of(c.zipf.next(c.random, c.loaded) - 1)
	default:
		return c.random.Uint64N(c.loaded)
	}
}
