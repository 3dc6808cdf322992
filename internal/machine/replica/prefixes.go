package replica

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// maxPrefixes limits the prefixes with a log in one shard. Watchers of further ones are woken by each change of their collection.
	maxPrefixes = 1 << 16
	// prefixChanges is the length of a log. A watcher that has missed more scans the changes of the whole collection.
	prefixChanges = 8
	// prefixLife is the least time for which an unused log is kept. Standbys are asked once a minute.
	prefixLife = 2 * time.Minute
)

// prefixLogs has the latest changes for each watched prefix, in memory. So the watchers of a prefix neither wake up for the
// other rows of their collection, nor read them.
type prefixLogs struct {
	collections map[kvstore.Collection]*watchedPrefixes
	count       int           // of all logs
	swept       time.Duration // Mono at which unused logs were last removed
}

// watchedPrefixes has the logs of one collection.
type watchedPrefixes struct {
	lengths []int // of the prefixes, including removed ones
	logs    map[string]*prefixLog
}

// prefixLog has the entries of the kind RowArrival for all changes with one prefix after the number since.
type prefixLog struct {
	since   uint64
	entries []kvstore.Write
	used    time.Duration // Mono
}

func numberOfEntry(e kvstore.Write) uint64 {
	_, _, number, _ := kvstore.ParseRowIndexKey(e.Key)
	return number
}

// find returns the log for the prefix of m, or nil.
func (l *prefixLogs) find(m *core.Follow) *prefixLog {
	if c := l.collections[m.Collection]; c != nil {
		return c.logs[string(m.Prefix)]
	}
	return nil
}

// watch keeps or begins the log for the prefix of m. last is the number of the partition's latest change.
func (l *prefixLogs) watch(now core.Now, m *core.Follow, last uint64) {
	if log := l.find(m); log != nil {
		log.used = now.Mono
		return
	}
	if len(m.Prefix) == 0 || l.count >= maxPrefixes {
		return
	}
	if l.collections == nil {
		l.collections = make(map[kvstore.Collection]*watchedPrefixes)
	}
	c := l.collections[m.Collection]
	if c == nil {
		c = &watchedPrefixes{logs: make(map[string]*prefixLog)}
		l.collections[m.Collection] = c
	}
	if !slices.Contains(c.lengths, len(m.Prefix)) {
		c.lengths = append(c.lengths, len(m.Prefix))
	}
	c.logs[string(m.Prefix)] = &prefixLog{since: last, used: now.Mono}
	l.count++
}

// matching yields the prefixes of a row's sort key that have a log.
func (l *prefixLogs) matching(row kvstore.Key) iter.Seq2[[]byte, *prefixLog] {
	return func(yield func([]byte, *prefixLog) bool) {
		if l.count == 0 {
			return
		}
		c, sortKey := l.collections[row.Collection()], row.SortKey()
		if c == nil {
			return
		}
		for _, n := range c.lengths {
			if n > len(sortKey) {
				continue
			}
			if log := c.logs[string(sortKey[:n])]; log != nil && !yield(sortKey[:n], log) {
				return
			}
		}
	}
}

// note adds the entry for the change of a row.
func (l *prefixLogs) note(row kvstore.Key, entry kvstore.Write) {
	for _, log := range l.matching(row) {
		if len(log.entries) == prefixChanges {
			// The log drops its oldest change, and then serves only watchers that have it. The others would miss it.
			log.since = numberOfEntry(log.entries[0])
			log.entries = slices.Delete(log.entries, 0, 1)
		}
		log.entries = append(log.entries, kvstore.Write{Key: entry.Key, Value: slices.Clone(entry.Value)})
	}
}

// after returns the entries for all changes that m asks for. ok is false if no log has them.
func (l *prefixLogs) after(m *core.Follow) (entries []kvstore.Write, ok bool) {
	log := l.find(m)
	if log == nil || m.After.Number < log.since {
		return nil, false
	}
	for _, e := range log.entries {
		if numberOfEntry(e) > m.After.Number {
			entries = append(entries, e)
		}
	}
	return entries, true
}

// KnowsPrefix reports whether WatchedPrefixes covers the prefix of m.
func (r *Replica) KnowsPrefix(m *core.Follow) bool {
	return len(m.Prefix) == 0 || r.rows.prefixes.find(m) != nil
}

// WatchedPrefixes returns the prefixes of a row's sort key that may have watchers, including the empty one.
func (r *Replica) WatchedPrefixes(row kvstore.Key) [][]byte {
	all := [][]byte{nil}
	for prefix := range r.rows.prefixes.matching(row) {
		all = append(all, prefix)
	}
	return all
}

// ForgetPrefixes removes the logs that no watcher has used for a while.
func (r *Replica) ForgetPrefixes(now core.Now) {
	l := &r.rows.prefixes
	if now.Mono-l.swept < prefixLife {
		return
	}
	l.swept, l.count = now.Mono, 0
	maps.DeleteFunc(l.collections, func(_ kvstore.Collection, c *watchedPrefixes) bool {
		maps.DeleteFunc(c.logs, func(_ string, log *prefixLog) bool { return now.Mono-log.used >= prefixLife })
		l.count += len(c.logs)
		return len(c.logs) == 0
	})
}
