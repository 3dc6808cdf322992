package ring

import (
	"cmp"
	"errors"
	"fmt"
	"math/bits"
	"slices"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	// MaxReplicas is the maximum of N. With it, the largest layout takes less than 2 MiB
	// on the wire.
	MaxReplicas = 16

	// MaxZoneBytes is the maximum length of a zone's name. Each message with a layout has
	// the names of all members' zones.
	MaxZoneBytes = 64
)

// ErrInvalid is wrapped by all errors of this package about its input.
var ErrInvalid = errors.New("invalid layout")

// Member is a node as a layout describes it.
type Member struct {
	ID id.Node

	// Zone is the name of nodes that may fail together, for example in one rack. Members
	// without a zone are in the zone "".
	Zone string

	// Weight is the node's share of the partitions relative to the other members. It is
	// at least 1.
	Weight uint32
}

func (m Member) check() error {
	if _, err := id.ParseNode(string(m.ID)); err != nil {
		return fmt.Errorf("%w: %w", ErrInvalid, err)
	}
	if len(m.Zone) > MaxZoneBytes {
		return fmt.Errorf("%w: the zone of %s has %d bytes; at most %d are allowed",
			ErrInvalid, m.ID, len(m.Zone), MaxZoneBytes)
	}
	if !utf8.ValidString(m.Zone) {
		return fmt.Errorf("%w: the zone of %s is not valid UTF-8", ErrInvalid, m.ID)
	}
	if m.Weight == 0 {
		return fmt.Errorf("%w: the weight of %s is 0; at least 1 is needed", ErrInvalid, m.ID)
	}
	return nil
}

// sortMembers validates the members and returns a sorted copy.
func sortMembers(members []Member) ([]Member, error) {
	if err := checkCount(len(members)); err != nil {
		return nil, err
	}
	sorted := slices.Clone(members)
	slices.SortFunc(sorted, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	for i, m := range sorted {
		if err := m.check(); err != nil {
			return nil, err
		}
		if i > 0 && sorted[i-1].ID == m.ID {
			return nil, fmt.Errorf("%w: two members have the ID %s", ErrInvalid, m.ID)
		}
	}
	return sorted, nil
}

func checkCount(members int) error {
	if members < 1 || members > id.MaxMembers {
		return fmt.Errorf("%w: %d members; 1 to %d are allowed", ErrInvalid, members, id.MaxMembers)
	}
	return nil
}

// Quorums has the number of answers that a read needs, and the number of nodes that must
// store a write. Either both are set or none is.
type Quorums struct{ R, W int }

// Majority returns the quorums of more than half of n owners.
func Majority(n int) Quorums { return Quorums{n/2 + 1, n/2 + 1} }

// limit returns the quorums with at most this number of replicas.
func (q Quorums) limit(replicas int) Quorums { return Quorums{min(q.R, replicas), min(q.W, replicas)} }

func (q Quorums) check(replicas int) error {
	if q != (Quorums{}) && (q.R < 1 || q.R > replicas || q.W < 1 || q.W > replicas) {
		return fmt.Errorf("%w: R is %d and W is %d; both must be from 1 to N, which is %d", ErrInvalid, q.R, q.W, replicas)
	}
	return nil
}

func checkReplicas(replicas int) error {
	if replicas < 1 || replicas > MaxReplicas {
		return fmt.Errorf("%w: %d replicas; 1 to %d are allowed", ErrInvalid, replicas, MaxReplicas)
	}
	return nil
}

// checkPartitions validates the number of partitions and returns its log2.
func checkPartitions(partitions int) (uint8, error) {
	if partitions < 1 || partitions > id.MaxPartitions || partitions&(partitions-1) != 0 {
		return 0, fmt.Errorf("%w: %d partitions; a power of two from 1 to %d is needed",
			ErrInvalid, partitions, id.MaxPartitions)
	}
	return uint8(bits.TrailingZeros(uint(partitions))), nil
}
