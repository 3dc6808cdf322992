package redis

import (
	"sync/atomic"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// lookups has keyspace_hits and keyspace_misses of INFO, for the clients of this node. exec.Lookups says which keys count.
type lookups struct{ hits, misses atomic.Uint64 }

// countLookup counts an ordinary key that a command has read without a job.
func (c *call) countLookup(found bool) {
	if l := &c.session.server.lookups; found {
		l.hits.Add(1)
	} else {
		l.misses.Add(1)
	}
}

// addJob counts the keys of a job that has ended.
func (l *lookups) addJob(counted exec.Lookups, code contract.Code) {
	if code == contract.CodeOK && counted != (exec.Lookups{}) {
		l.hits.Add(counted.Hits)
		l.misses.Add(counted.Misses)
	}
}
