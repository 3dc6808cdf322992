package doctor

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/merkle"
	"github.com/dynamo-kv/dynamo/internal/ring"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
	"github.com/dynamo-kv/dynamo/internal/storage/vfs"
)

// Progress is the progress of a check. It is reported often, by the goroutine that
// called Check.
type Progress struct {
	Bytes, TotalBytes int64 // size of the engine's files
	Records           uint64
}

// Options configure a check.
type Options struct {
	// Dir is the data directory.
	Dir string
	// KeyFile is the file with the keys of encrypted data; package keyfile has its format.
	KeyFile string
	// FS is the file system of the directory. nil means the one of the operating
	// system.
	FS vfs.FS
	// Progress, if not nil, is called regularly.
	Progress func(Progress)
}

// Check checks a data directory. Damage is not an error, but part of the report. The
// errors are those of package storage: the directory is in use, is not a data
// directory, or has another format.
func Check(o Options) (*Report, error) {
	c := newChecker(o)
	found, err := storage.Check(storage.Options{Dir: o.Dir, KeyFile: o.KeyFile, FS: o.FS}, c, engines.Drivers()...)
	if err != nil {
		return nil, err
	}
	c.setIdentity(found)
	c.compare()
	return &c.report, nil
}

// checker is the state of a check.
type checker struct {
	report   Report
	progress func(Progress)
	status   Progress

	stored         stored.State
	controlRecords map[string]bool // names of the control records that exist
	damage         []finding       // findings until the layout is known
	slots          [slots]slot
	lostSlots      map[uint16]bool // slots with lost keys, whose saved trees cannot match
	trees          map[ring.Partition]savedTree
	tallies        map[ring.Partition]savedTally
	pending        map[string]*Pending
	siblingCounts  [len(siblingSizes)]uint64
	scratch        []byte
}

// finding is damage, and the position of its key.
type finding struct {
	Damage
	position *ring.Position // nil if there is no key
}

// slots is the number of the finest partitions that a layout can have.
const slots = 1 << slotBits

const slotBits = 16 // matches id.MaxPartitions

// slot has the sums over the records of one of the finest partitions.
type slot struct {
	sum       merkle.Hash
	keys      uint64
	hints     uint64
	hintBytes uint64
}

// savedTree is the root of a saved hash tree. The layout of the tree has 1<<bits
// partitions.
type savedTree struct {
	root merkle.Hash
	bits uint8
}

// savedTally is the stored count of a partition's hints.
type savedTally struct{ records, bytes uint64 }

func newChecker(o Options) *checker {
	c := &checker{
		progress:       o.Progress,
		controlRecords: make(map[string]bool),
		lostSlots:      make(map[uint16]bool),
		trees:          make(map[ring.Partition]savedTree),
		tallies:        make(map[ring.Partition]savedTally),
		pending:        make(map[string]*Pending),
	}
	if c.progress == nil {
		c.progress = func(Progress) {}
	}
	c.report.Worst = CostNothing
	c.report.Dir = o.Dir
	return c
}

// Progress implements storage.Examiner.
func (c *checker) Progress(done, total int64) {
	c.status.Bytes, c.status.TotalBytes = done, total
	c.progress(c.status)
}

// Note implements storage.Examiner.
func (c *checker) Note(file, what string) { c.note("%s: %s", file, what) }

func (c *checker) note(format string, args ...any) {
	if len(c.report.Notes) == MaxNotes {
		c.report.MoreNotes++
		return
	}
	c.report.Notes = append(c.report.Notes, fmt.Sprintf(format, args...))
}

// Fault implements storage.Examiner.
func (c *checker) Fault(f storage.Fault) {
	d := Damage{File: f.File, What: f.What, Cost: costOf(f.Cost)}
	if f.Offset >= 0 {
		d.Offset = &f.Offset
	}
	if f.Key == nil {
		c.add(finding{Damage: d})
		return
	}
	c.addRecordDamage(f.Key, d)
}

// costOf converts a cost of package storage.
func costOf(c storage.Cost) Cost {
	switch c {
	case storage.CostRecord:
		return CostRecord
	case storage.CostStore:
		return CostStore
	case storage.CostNothing:
	}
	return CostNothing
}

// rank orders the costs, from the lowest to the highest.
func (c Cost) rank() int { return slices.Index([]Cost{CostNothing, CostRecord, CostStore}, c) }

// add adds damage to the findings.
func (c *checker) add(f finding) {
	if f.Cost.rank() > c.report.Worst.rank() {
		c.report.Worst = f.Cost
	}
	if len(c.damage) == MaxDamage {
		c.report.MoreDamage++
		return
	}
	c.damage = append(c.damage, f)
}

// setIdentity adds the identity of the directory to the report.
func (c *checker) setIdentity(d storage.Directory) {
	r := &c.report
	r.Engine, r.Encrypted = storage.PlainName(d.Identity.Engine)
	r.Format = d.Identity.Format
	r.Node, r.Instance = string(d.Identity.Node), fmt.Sprintf("%016x", d.Identity.Instance)
	r.Aside = d.Aside
	if len(r.Aside) > 0 {
		c.note("%d files and folders were set aside; the node does not use them, and they can be removed", len(r.Aside))
	}
	switch m := d.Migration; {
	case m == nil:
	case m.From == d.Identity.Engine:
		c.note("the migration from %s to %s is unfinished; complete it with dynamo migrate, or abort it with --abort", storage.EngineTitle(m.From), storage.EngineTitle(m.To))
	default:
		c.note("the migration from %s to %s is almost finished; the next start removes or renames the files of %s", storage.EngineTitle(m.From), storage.EngineTitle(m.To), storage.EngineTitle(m.From))
	}
	if d.Unlocked {
		c.note("there is no lock file, as in a copy, so a node could have started during the check")
	}
	for i := range c.damage {
		f := &c.damage[i]
		if f.File != "" {
			f.File = filepath.ToSlash(filepath.Join(d.Identity.Engine, f.File))
		}
	}
}

// sortDamage adds the findings to the report, the highest cost first.
func (c *checker) sortDamage() {
	r := &c.report
	slices.SortStableFunc(c.damage, func(a, b finding) int {
		return cmp.Or(cmp.Compare(b.Cost.rank(), a.Cost.rank()), cmp.Compare(a.File, b.File))
	})
	for _, f := range c.damage {
		if f.position != nil {
			f.Partition = c.partition(*f.position)
		}
		r.Damage = append(r.Damage, f.Damage)
	}
	r.Healthy = len(r.Damage) == 0
	if r.Healthy {
		r.Worst = ""
	}
}
