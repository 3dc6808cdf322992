package schedule

import (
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
		if !j.idle[string(key)] {
			keys = append(keys, key)
		}
	}
	// The same holds for this run, apart from its first unread key. So the others are left out if they do not fit.
	names := nameBytes(keys)
	for i, key := range unread {
		names += clientop.ReceiptOverhead + len(key)
		line := CheckKeyCount(len(keys)+1, names)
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

// wasRerunTooOften reports whether the job has spent its timeout on runs that were discarded. Two of them are usual, and take long only for
// other reasons. delay is what its requests say.
func (j *Job) wasRerunTooOften(timeout time.Duration, delay Delay) bool {
	return j.reruns > 1 && j.Spent > timeout/2 || j.previews > 2 && delay == SlowCommands
}

// noteIdleKeys remembers which keys a discarded run has not used.
func (j *Job) noteIdleKeys(values *exec.Values) {
	j.idle = map[string]bool{}
	for i := range values.All {
		if !values.All[i].Used {
			j.idle[string(values.All[i].Key)] = true
		}
	}
}
