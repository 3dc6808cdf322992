package core

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// MaxVoteNumber is the highest valid VoteClock.Number, in the year 2116.
const MaxVoteNumber = 1 << 62

// voteClockRecords is the beginning of the names of the control records with a VoteClock. Each shard writes its own.
const voteClockRecords = "clock-"

// VoteClock is what an owner of guarded keys stores in each batch with votes. Both parts grow with Now.Steady, and go on
// after a restart from the highest stored values.
type VoteClock struct {
	// Run is for how long the disk has run, at least. Values with a TTL age by it.
	Run time.Duration
	// Number is the number of the votes in the batch. Peers remember it, so they can prove that a disk has forgotten votes.
	// It may jump ahead at a start.
	Number uint64
}

// After returns the clock after some time.
func (c VoteClock) After(d time.Duration) VoteClock {
	return VoteClock{c.Run + d, c.Number + uint64(d)}
}

// Write returns the change that stores the clock for a shard: the format 1, and both parts in 8 bytes each.
func (c VoteClock) Write(shard int) kvstore.Write {
	value := binary.BigEndian.AppendUint64(append(make([]byte, 0, 1+8+8), 1), uint64(c.Run))
	return kvstore.Write{Key: kvstore.ControlKey(voteClockRecords + strconv.Itoa(shard)), Value: binary.BigEndian.AppendUint64(value, c.Number)}
}

// DecodeVoteClock decodes the value of a record for which IsVoteClockKey holds.
func DecodeVoteClock(b []byte) (VoteClock, error) {
	if len(b) == 1+8+8 && b[0] == 1 {
		if run, number := binary.BigEndian.Uint64(b[1:]), binary.BigEndian.Uint64(b[9:]); max(run, number) <= math.MaxInt64 {
			return VoteClock{time.Duration(run), number}, nil
		}
	}
	return VoteClock{}, errors.New("the clock of guarded keys is malformed, or has the format of a newer release")
}

// IsVoteClockKey reports whether a store key is that of a VoteClock.
func IsVoteClockKey(storeKey []byte) bool {
	return bytes.HasPrefix(storeKey, kvstore.ControlKey(voteClockRecords))
}

// LoadVoteClock returns the highest values that any shard has stored. It skips records that the disk has lost.
func LoadVoteClock(store kvstore.Store) (highest VoteClock, err error) {
	var malformed error
	for from := kvstore.ControlKey(voteClockRecords); from != nil && err == nil; {
		from, err = store.Scan(from, kvstore.ControlKey(voteClockRecords+"\xff"), kvstore.Limit{Keys: 256, Bytes: 1 << 20}, func(_, value []byte) bool {
			c, err := DecodeVoteClock(value)
			highest, malformed = VoteClock{max(highest.Run, c.Run), max(highest.Number, c.Number)}, errors.Join(malformed, err)
			return true
		})
	}
	return highest, errors.Join(err, malformed)
}
