package doctor

import (
	"cmp"
	"fmt"
	"path/filepath"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/forest"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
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
	slots          [slots]slot
	// weighted has merkle.Tree.Weighted of partition p at index 1<<bits + p, for each number of bits, because the layout may
	// be read after the data.
	weighted      [2 * slots]uint64
	lostSlots     map[uint16]bool           // slots with lost keys, whose saved trees cannot match
	trees         map[ring.Partition][]byte // as they are saved
	journals      forest.Journals
	tallies       map[ring.Partition]savedTally
	pending       map[string]*Pending
	siblingCounts [len(siblingSizes)]uint64
	rowIndexes    map[ring.Partition]*rowIndex
	rowPages      int
	scratch       []byte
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

// savedTally is the stored count of a partition's hints.
type savedTally struct{ records, bytes uint64 }

func newChecker(o Options) *checker {
	c := &checker{
		report:         Report{Dir: o.Dir},
		progress:       o.Progress,
		controlRecords: make(map[string]bool),
		lostSlots:      make(map[uint16]bool),
		trees:          make(map[ring.Partition][]byte),
		tallies:        make(map[ring.Partition]savedTally),
		rowIndexes:     make(map[ring.Partition]*rowIndex),
		pending:        make(map[string]*Pending),
	}
	if c.progress == nil {
		c.progress = func(Progress) {}
	}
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
	d := Damage{File: f.File, What: f.What, Cost: costs()[f.Cost]}
	if f.Offset >= 0 {
		d.Offset = &f.Offset
	}
	if f.Key == nil {
		c.add(d)
		return
	}
	c.addRecordDamage(f.Key, d)
}

// costs returns the costs from the lowest to the highest. The index is the cost in package storage.
func costs() []Cost {
	return []Cost{storage.CostNothing: CostNothing, storage.CostRecord: CostRecord, storage.CostStore: CostStore}
}

// rank orders the costs, from the lowest to the highest. The empty cost is below all.
func (c Cost) rank() int { return slices.Index(costs(), c) }

// add adds damage to the report.
func (c *checker) add(d Damage) {
	r := &c.report
	if d.Cost.rank() > r.Worst.rank() {
		r.Worst = d.Cost
	}
	if len(r.Damage) == MaxDamage {
		r.MoreDamage++
		return
	}
	r.Damage = append(r.Damage, d)
}

// setIdentity adds the identity of the directory to the report.
func (c *checker) setIdentity(d storage.Directory) {
	r := &c.report
	r.Engine, r.Encrypted = storage.PlainName(d.Identity.Engine)
	r.Format = d.Identity.Format
	r.Node, r.Instance = string(d.Identity.Node), fmt.Sprintf("%016x", d.Identity.Instance)
	r.Aside = d.Aside
	if len(r.Aside) > 0 {
		c.note("%d files and folders were set aside, and the node does not use them; unless a migration has kept them, they may have the only copy "+
			"of some writes, so check them with 'dynamo export --set-aside FOLDER' before you remove them", len(r.Aside))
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
	for i := range r.Damage {
		if f := &r.Damage[i]; f.File != "" {
			f.File = filepath.ToSlash(filepath.Join(d.Identity.Engine, f.File))
		}
	}
}

// sortDamage sorts the damage, the highest cost first, and adds the partitions of the keys.
func (c *checker) sortDamage() {
	r := &c.report
	slices.SortStableFunc(r.Damage, func(a, b Damage) int {
		return cmp.Or(cmp.Compare(b.Cost.rank(), a.Cost.rank()), cmp.Compare(a.File, b.File))
	})
	for i, d := range r.Damage {
		if l := c.newest(); l != nil && d.position != nil {
			r.Damage[i].Partition = new(uint32(l.At(*d.position)))
		}
	}
	r.Healthy = len(r.Damage) == 0
}
