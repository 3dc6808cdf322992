package wholenode

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/node"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// A node gives up after maxReopens starts because of damage within reopenWindow. Such a disk must be replaced.
const (
	maxReopens   = 8
	reopenWindow = time.Hour
)

// reopens has the times of the latest starts because of damage.
type reopens []time.Time

// allow counts a start, or returns an error if there were too many.
func (r *reopens) allow(now time.Time, reason error) error {
	*r = slices.DeleteFunc(*r, func(at time.Time) bool { return now.Sub(at) >= reopenWindow })
	if len(*r) == maxReopens {
		return fmt.Errorf("disk reads have failed more than %d times within %v; replace the disk: %w", maxReopens, reopenWindow, reason)
	}
	*r = append(*r, now)
	return nil
}

// startPartsDespiteDamage is startParts, which it repeats if the start itself finds damage. The caller must hold s.mu.
func (s *Service) startPartsDespiteDamage(addr string, forRedis redisAddrs, seeds []string) (*Parts, error) {
	for {
		p, err := s.startParts(addr, forRedis, seeds)
		if !errors.Is(err, storage.ErrReopen) {
			return p, err
		}
		if err := s.reopens.allow(time.Now(), err); err != nil {
			return nil, err
		}
	}
}

// discard implements storage.Options.Discard.
func (s *Service) discard(e storage.Engine, damaged kvstore.Discarded) (kvstore.Lost, error) {
	d, err := node.PlanDiscard(e, s.id, damaged.Lost, random())
	if err != nil {
		return nil, err
	}
	s.logger.Warn("the node discards the records around the damage, and keeps their tables until it has copied them from the other owners",
		"partitions", d.Data, "partitions_of_hints", d.Hints, "guarded_keys", d.Vote)
	return d.Lost, storage.Commit(e, kvstore.Sync, d.Writes...)
}
