package schedule

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
)

// A job whose script has used unread keys ends with a reply of exec.KindDiscarded, and has changed nothing. Its user calls Extend, and
// adds the job again. Only the last run counts, and that is an ordinary transaction on all keys that it uses.

// Extend gives a job the keys that its discarded run has not found. It returns an error line if not even the first of them fits.
func (j *Job) Extend(unread [][]byte) string {
	if j.declared == nil {
		j.declared = new(j.Command)
	}
	j.reruns++
	// An earlier run may have collected keys that the real values do not lead to. They must not use up the limits.
	keys := j.declared.Keys()
	for _, key := range j.Keys()[len(keys):] {
		if !exec.Contains(j.idle, key) {
			keys = append(keys, key)
		}
	}
	// The same holds for this run, apart from its first unread key. So the others are left out if they do not fit.
	for i, key := range unread {
		line := CheckKeys(append(keys, key))
		if line != "" && i == 0 {
			return line
		}
		if line != "" {
			break
		}
		keys = append(keys, key)
	}
	j.Command = j.declared.WithKeys(keys)
	j.idle = nil
	return ""
}

// wasRerunTooOften reports whether the job has spent most of its timeout on runs that were discarded. A single one is usual, and
// takes long only for other reasons.
func (j *Job) wasRerunTooOften(timeout time.Duration) bool {
	return j.reruns > 1 && j.Spent > timeout/2
}

// noteIdleKeys remembers which keys a discarded run has not used.
func (j *Job) noteIdleKeys(values exec.Values) {
	j.idle = nil
	for i := range values {
		if !values[i].Used {
			j.idle = append(j.idle, values[i].Key)
		}
	}
}

// CheckKeys returns an error line if one job cannot have all these keys. It would otherwise hold them all before its commit fails.
func CheckKeys(keys [][]byte) string {
	if len(keys) > clientop.MaxTransactionKeys {
		return exec.TooManyKeys()
	}
	receipt := 0 // the last key of a transaction stores the names of the others
	for _, key := range keys {
		receipt += clientop.ReceiptOverhead + len(key)
	}
	if receipt > clientop.MaxReceiptBytes {
		return fmt.Sprintf("ERR the names of the keys of a transaction or script can have at most %d KiB together, with %d further bytes for each; "+
			"send fewer keys at a time", clientop.MaxReceiptBytes>>10, clientop.ReceiptOverhead)
	}
	return ""
}
