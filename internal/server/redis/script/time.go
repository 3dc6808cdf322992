package script

import (
	"cmp"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
)

// Scripts for one key run at many nodes, whose clocks differ. If TIME went back and forth with them, a token bucket would refill
// at each step forward. So a guarded key keeps the highest TIME of its writers, and database 100 uses the clock of the key's owner.

// loadTime sets the time of the run before any command, which could delete a key with its time.
func (r *run) loadTime() {
	r.time = cmp.Or(r.env.FirstRun, r.env.Now)
	for i := range r.values.All {
		r.time = max(r.time, r.values.All[i].Time)
	}
}

// timeReply returns the reply to TIME.
func (r *run) timeReply() exec.Reply {
	r.sawTime = true
	if r.env.Clock != nil {
		// A key of database 100 stores no time. With the time of its first run, a script that has lost would go back behind the winner.
		return formatTime(r.env.Clock())
	}
	return formatTime(r.time)
}

func formatTime(nanoseconds int64) exec.Reply {
	at := time.Unix(0, nanoseconds)
	return exec.Array(exec.Bulk(fmt.Append(nil, at.Unix())), exec.Bulk(fmt.Append(nil, at.Nanosecond()/1000)))
}

// storeTime gives the time that the script has seen to the values that are about to be written.
func (r *run) storeTime() {
	for i := range r.values.All {
		if v := &r.values.All[i]; r.sawTime && v.Exists() && v.Version == 0 {
			v.Time = r.time
		}
	}
}
