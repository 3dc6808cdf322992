package bench

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/ops/bench/keys"
)

// Op is a kind of operation.
type Op int

// The kinds of operations.
const (
	OpGet       Op = iota // read a key
	OpPut                 // overwrite a key
	OpInsert              // write a new key
	OpModify              // read a key and replace the versions that were read
	OpExpire              // extend the TTL of a key
	OpIncrement           // add to a number
	OpDelete              // delete a key that exists
	opClean               // delete a key that may be missing; only Clean does it
	ops                   // number of kinds
)

func (o Op) String() string {
	return [ops]string{"get", "put", "insert", "modify", "expire", "increment", "delete", "clean"}[o]
}

// Workload is a mix of operations. Distribution is the default distribution of its keys.
type Workload struct {
	Name         string
	Distribution keys.Distribution
	shares       [ops]float64 // their sum is 1
}

// Workloads returns the workloads of YCSB, except E, which scans ranges.
func Workloads() []Workload {
	return []Workload{
		{"a", keys.Zipfian, [ops]float64{OpGet: 0.5, OpPut: 0.5}},
		{"b", keys.Zipfian, [ops]float64{OpGet: 0.95, OpPut: 0.05}},
		{"c", keys.Zipfian, [ops]float64{OpGet: 1}},
		{"d", keys.Latest, [ops]float64{OpGet: 0.95, OpInsert: 0.05}},
		{"f", keys.Zipfian, [ops]float64{OpGet: 0.5, OpModify: 0.5}},
	}
}

// ParseWorkload returns the workload with this name.
func ParseWorkload(name string) (Workload, error) {
	names := make([]string, 0, len(Workloads()))
	for _, w := range Workloads() {
		if strings.EqualFold(w.Name, name) {
			return w, nil
		}
		names = append(names, w.Name)
	}
	if strings.EqualFold(name, "e") {
		return Workload{}, fmt.Errorf("workload is %q, which scans ranges of keys; this database has no range reads, and %s are allowed",
			name, strings.Join(names, ", "))
	}
	return Workload{}, fmt.Errorf("workload is %q; %s are allowed", name, strings.Join(names, ", "))
}

// ParseOp returns a workload that has only this operation.
func ParseOp(name string) (Workload, error) {
	for _, o := range []Op{OpGet, OpPut} {
		if o.String() == name {
			return only(name, o), nil
		}
	}
	return Workload{}, fmt.Errorf("op is %q; put and get are allowed", name)
}

// only returns a workload of one operation on uniformly random keys.
func only(name string, op Op) Workload {
	w := Workload{Name: name, Distribution: keys.Uniform}
	w.shares[op] = 1
	return w
}

// pick selects a random operation.
func (w *Workload) pick(random *rand.Rand) Op {
	at := random.Float64()
	for o, share := range w.shares {
		if at < share {
			return Op(o)
		}
		at -= share
	}
	return Op(slices.Index(w.shares[:], slices.Max(w.shares[:]))) // rounding errors left a rest
}
