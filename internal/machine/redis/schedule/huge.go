package schedule

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// An attempt with more than clientop.LargeTransactionKeys is huge. It takes seconds, so its job gets more time, and the requests for its
// keys wait longer before they abort it.

const (
	// timePerKey is added to the timeout of a huge attempt for each key.
	timePerKey = 2 * time.Millisecond

	// patiencePerKey is about how long a hold takes on a small, busy cluster.
	patiencePerKey = 600 * time.Microsecond

	// HugeBytes is about the memory that a huge attempt needs: for the values that it reads, and for those that replace them.
	HugeBytes = 2 * exec.MaxValuesBytes
)

// CheckKeys returns an error line if one job cannot have all these keys. It would otherwise hold them all before its commit fails.
func CheckKeys(keys [][]byte) string { return CheckKeyCount(len(keys), nameBytes(keys)) }

// CheckKeyCount is CheckKeys for a number of keys whose names need so many bytes in a receipt.
func CheckKeyCount(keys, names int) string {
	switch {
	case keys > clientop.MaxTransactionKeys:
		return exec.TooManyKeys()
	case names > clientop.MaxReceiptBytes:
		return fmt.Sprintf("ERR the names of the keys of a transaction or script can have at most %d MiB together, with %d further bytes for each; "+
			"send fewer keys at a time", clientop.MaxReceiptBytes>>20, clientop.ReceiptOverhead)
	}
	return ""
}

// nameBytes returns the size of a receipt with these keys.
func nameBytes(keys [][]byte) (n int) {
	for _, key := range keys {
		n += clientop.ReceiptOverhead + len(key)
	}
	return n
}

// IsHuge reports whether the attempt is huge. Its user should then reserve HugeBytes.
func (q *Transaction) IsHuge() bool { return q.attempt.isHuge() }

func (a *attempt) isHuge() bool { return len(a.keys) > clientop.LargeTransactionKeys }

// checkFormat returns an error line if nodes of the previous release could not read the receipt of the attempt.
func (a *attempt) checkFormat() string {
	if a.agreed >= core.FormatManyKeys {
		return ""
	}
	names := 0
	for _, key := range a.keys {
		names += clientop.ReceiptOverhead + key.Len()
	}
	if !a.isHuge() && names <= clientop.SharedReceiptBytes {
		return ""
	}
	return fmt.Sprintf("ERR until the members have agreed on the message format of this release, a transaction or script can use at most %d keys, "+
		"with %d KiB of names; finish the upgrade", clientop.LargeTransactionKeys, clientop.SharedReceiptBytes>>10)
}

func tooManyWrites() exec.Reply {
	return exec.Abort(fmt.Sprintf("ERR a transaction or script can write at most %d keys; nothing was written", clientop.MaxWrittenKeys))
}

// noteSize is backlog.noteSize with the time for the keys of a huge attempt.
func (q *Transaction) noteSize(bytes int) {
	q.backlog.noteSize(bytes)
	if q.IsHuge() {
		q.extraTime += time.Duration(len(q.attempt.keys)) * timePerKey
	}
}

// timeForKeys returns the time that a job with the keys of a huge attempt gets besides its timeout. It has that time between its attempts
// too: the first one alone can take longer than the timeout.
func (j *Job) timeForKeys() time.Duration {
	if keys := 1 + len(j.Others); keys > clientop.LargeTransactionKeys {
		return time.Duration(keys) * timePerKey
	}
	return 0
}

// patience returns clientop.GuardedStep.Patience. It grows with each loss, because other requests may have aborted the attempt.
func (q *Transaction) patience() time.Duration {
	if !q.IsHuge() {
		return 0
	}
	once := time.Duration(len(q.attempt.keys)) * patiencePerKey
	return min(once*time.Duration(1+q.jobs[0].losses), clientop.MaxPatience).Truncate(time.Millisecond)
}

// forgetReadData frees the values that a huge attempt has read, after its jobs have run. With the new values, they would fill the heap of
// a small node for seconds. The further steps need only their stamps and versions.
func (a *attempt) forgetReadData() {
	if !a.isHuge() {
		return
	}
	for i := range a.values {
		if !a.writes(i) {
			a.values[i].Data = nil
		}
		a.read[i].Data = nil
	}
}

// forgetSentData frees the new values in the latest holds of a huge attempt. No step sends a value twice.
func (a *attempt) forgetSentData() {
	if a.isHuge() && a.phase == holding {
		for _, i := range a.asked {
			a.values[i].Data = nil
		}
	}
}

// holdMissingKeys makes a huge attempt hold the keys without a record that it would otherwise verify, if its receipt has space for them. In
// a database that can be a cache, it would have to verify them within seconds of its read, and its other holds can take longer.
func (a *attempt) holdMissingKeys() {
	if !a.isHuge() {
		return
	}
	var missing, stamped []int
	for _, i := range a.verified {
		if a.read[i].Stamp == 0 {
			missing = append(missing, i)
		} else {
			stamped = append(stamped, i)
		}
	}
	if len(missing)+len(a.used) <= clientop.MaxWrittenKeys {
		a.used, a.verified = append(missing, a.used...), stamped
	}
}
