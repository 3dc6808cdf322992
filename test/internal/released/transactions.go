package released

import (
	"bytes"
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded/keystate"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// StepText is what each recorded transaction appends to its keys.
const StepText = "step,"

// Steps returns how many transactions have appended to a value.
func Steps(value []byte) int { return bytes.Count(value, []byte(StepText)) }

// Transaction describes the two keys of a transaction that may have been in flight when its cluster was killed. The transaction
// holds the first key, and commits at the last one. Both keys must end with the same value: Prefix, and then StepText for each
// transaction that has committed.
type Transaction struct {
	Held   GuardedKey `json:"held"`
	Last   GuardedKey `json:"last"`
	Prefix string     `json:"prefix,omitempty"`
	// MinSteps and MaxSteps differ if only some owners have accepted the commit, which may then take effect or not.
	MinSteps int `json:"min_steps"`
	MaxSteps int `json:"max_steps"`
}

// Votes has the states of guarded keys in one data directory, by the names of the keys.
type Votes map[string]keystate.State

// ReadVotes reads a data directory without changing it.
func ReadVotes(dir string) (Votes, error) {
	reader := &voteReader{votes: Votes{}}
	_, err := storage.Check(storage.Options{Dir: dir}, reader, engines.Drivers()...)
	return reader.votes, errors.Join(err, reader.err)
}

// Of returns the state of a key, which is empty if the key has no record.
func (v Votes) Of(k *GuardedKey) keystate.State { return v[string(k.Key)] }

// voteReader is the storage.Examiner of ReadVotes.
type voteReader struct {
	votes Votes
	err   error
}

func (*voteReader) Fault(storage.Fault) {} // a node that starts on the directory finds damage too
func (*voteReader) Note(_, _ string)    {}
func (*voteReader) Progress(_, _ int64) {}

func (r *voteReader) Pair(key, value []byte) {
	if !kvstore.IsGuardedKey(key) {
		return
	}
	name := string(kvstore.GuardedKeyAt(key).Bytes())
	record, err := keystate.DecodeRecord(bytes.Clone(value))
	if err == nil {
		r.votes[name], err = keystate.DecodeState(record.State)
	}
	if err != nil {
		r.err = errors.Join(r.err, fmt.Errorf("the record of the guarded key %q: %w", name, err))
	}
}

// Unfinished counts the transactions that have left holds and receipts in a cluster.
type Unfinished struct {
	Committed int // all owners have the receipt, and still have the hold
	Undecided int // all owners have the hold, and none has the receipt
	Large     int // those of both kinds whose values have a prefix
}

// CountUnfinished examines the votes of all owners of the transactions' keys.
func CountUnfinished(transactions []Transaction, owners []Votes) (count Unfinished) {
	for i := range transactions {
		t := &transactions[i]
		receipts, found := t.receiptsOfHold(owners)
		switch {
		case !found:
			continue
		case receipts == len(owners):
			count.Committed++
		case receipts == 0:
			count.Undecided++
		default:
			continue
		}
		if t.Prefix != "" {
			count.Large++
		}
	}
	return count
}

// HasEachKind reports whether no count is 0.
func (u Unfinished) HasEachKind() bool { return u.Committed > 0 && u.Undecided > 0 && u.Large > 0 }

// receiptsOfHold returns how many owners have the receipt for the hold of the first key. found is false unless all owners
// have the same hold.
func (t *Transaction) receiptsOfHold(owners []Votes) (receipts int, found bool) {
	first := owners[0].Of(&t.Held).Hold
	for _, votes := range owners {
		hold := votes.Of(&t.Held).Hold
		if first == nil || hold == nil || hold.ID != first.ID {
			return 0, false
		}
		for _, r := range votes.Of(&t.Last).Receipts {
			if r.ID == hold.ID {
				receipts++
			}
		}
	}
	return receipts, true
}
