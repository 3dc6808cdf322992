package redis

import (
	"net"
	"sync"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
)

const (
	// waitPeriod is the time after which the counts of a database begin again.
	waitPeriod = time.Minute
	// minWaits is the number of waits in a period below which the order costs too little to be reported.
	minWaits = 200
	// waitsShownFor is the time for which the status shows a report.
	waitsShownFor = time.Hour
)

// orderWaits finds the databases in which most commands wait for commands of their own connection that have other keys. The
// status suggests Options.Unordered for them. The zero value is ready to use, by several goroutines.
type orderWaits struct {
	mu        sync.Mutex
	databases [kvstore.MaxDatabase + 1]struct{ present, reported waitCounts }
}

// waitCounts has the commands of one database in one period.
type waitCounts struct {
	began            time.Time
	commands, waited uint64
	last             time.Time // of the latest wait
	client           net.Addr  // that had the latest wait
}

func (c *waitCounts) mostlyWaited() bool { return c.waited >= minWaits && 2*c.waited > c.commands }

// add counts a command.
func (w *orderWaits) add(now time.Time, database kvstore.Database, waited bool, client net.Addr) {
	w.mu.Lock()
	defer w.mu.Unlock()
	d := &w.databases[database]
	if now.Sub(d.present.began) >= waitPeriod {
		if d.present.mostlyWaited() {
			d.reported = d.present
		}
		d.present = waitCounts{began: now}
	}
	d.present.commands++
	if waited {
		d.present.waited++
		d.present.last = now
		d.present.client = client
	}
}

// list returns, for each database, the latest recent period in which most commands have waited.
func (w *orderWaits) list(now time.Time) (all []nodestatus.RedisOrderWait) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for database, d := range w.databases {
		c := d.reported
		if d.present.mostlyWaited() {
			c = d.present
		}
		if c.mostlyWaited() && now.Sub(c.last) <= waitsShownFor {
			all = append(all, nodestatus.RedisOrderWait{
				Database: database, Commands: c.commands, Waited: c.waited,
				Last: c.last.UTC().Truncate(time.Second), Client: c.client.String(),
			})
		}
	}
	return all
}

// OrderWaits returns the databases in which most commands have recently waited for the order of their connection.
func (s *Server) OrderWaits() []nodestatus.RedisOrderWait { return s.waits.list(time.Now()) }
