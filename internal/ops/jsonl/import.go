package jsonl

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// MaxBad is the number of bad lines at which an import stops, because the file is probably not meant for it.
const MaxBad = 1000

const skipWarning = "--skip-guarded also omits Redis database 0, which is guarded"

// ErrNotText is wrapped by the error for an input that cannot have JSON or CSV. Nothing was written.
var ErrNotText = errors.New("cannot be imported")

// ImportOptions has the options of Import.
type ImportOptions struct {
	Nodes       *backup.Nodes
	Prefix      []byte // of the keys to import
	Replace     bool   // also replace the values of keys that differ from their lines
	DryRun      bool   // only check and count
	SkipGuarded bool   // leave out guarded keys
	Partial     bool   // accept a part of an export
	// Database0, if not empty, is the meaning of Redis database 0 in the cluster of the lines, whatever they record.
	Database0 string
	// MoveTo, if not nil, is the Redis database that gets the keys of that database 0, and the ordinary ones.
	MoveTo  *kvstore.DatabaseNumber
	Mapping Mapping
	Zone    *time.Location // of times that have none; nil: their lines are bad
	// Progress is called often, from several goroutines, with the bytes that were read from the input.
	Progress func(keys uint64, read int64)
}

// Imported is the result of an import. After a complete one, each line is counted once.
type Imported struct {
	Written   uint64 `json:"written"`
	Same      uint64 `json:"same"`      // keys that had the values of their lines already
	Different uint64 `json:"different"` // keys that have other values, and have kept them
	// DifferentKeys names some or all of those.
	DifferentKeys []backup.DifferentKey `json:"different_keys,omitempty"`
	Expired       uint64                `json:"expired"`  // lines whose values have all expired
	Skipped       uint64                `json:"skipped"`  // because of Prefix or SkipGuarded
	Bad           []BadLine             `json:"bad"`      // in the order of the file
	MoreBad       int                   `json:"more_bad"` // lines that nodes have refused, and that are not listed
	// Warnings say where the input may have been read differently than it was meant.
	Warnings []string `json:"warnings,omitempty"`
	// StoppedAt is the bad line behind which nothing was read; 0: there is none.
	StoppedAt uint64 `json:"stopped_at,omitzero"`
	// Datacentre is the one that was used. It is empty if all nodes share one set of replicas.
	Datacentre string `json:"datacentre,omitempty"`
}

// BadLine is a line that was not imported, and why.
type BadLine struct {
	Line    uint64 `json:"line"` // on which its object begins, from 1
	Message string `json:"message"`
}

// importing is a running import.
type importing struct {
	*ImportOptions
	objects   source
	line, nth uint64 // the position of the latest object
	seen      *seen
	placement placement
	tally     tally
	result    Imported
	err       error // of seen, or of a line that ends the import
}

// Import writes the keys of a text into a cluster. It leaves out bad lines, and lists them. The result counts what was
// done, also after an error. If ctx ends, a read of in may still be running when Import returns.
func Import(ctx context.Context, o *ImportOptions, in io.Reader) (*Imported, error) {
	m := &importing{ImportOptions: o, result: Imported{Bad: []BadLine{}}}
	m.placement = placement{cluster: o.Nodes.Database0, source: o.Database0, moveTo: o.MoveTo}
	input := newInterruptible(ctx, in)
	defer input.close()
	var err error
	if m.objects, err = open(input, &o.Mapping, m.warn); err != nil {
		return &m.result, cmp.Or(ctx.Err(), fmt.Errorf("%w: %w", ErrNotText, err))
	}
	if m.seen, err = newSeen(); err != nil {
		return &m.result, err
	}
	done, err := backup.WriteRecords(ctx, &backup.RestoreOptions{
		Nodes: o.Nodes, Prefix: o.Prefix, Replace: o.Replace, DryRun: o.DryRun, Unordered: true,
		Progress: func(keys uint64, _, _ int64) { o.Progress(keys, input.read.Load()) },
	}, func(yield func(backup.Record) bool) { m.readAll(ctx, yield) })
	m.count(done)
	if err := errors.Join(cmp.Or(err, ctx.Err()), m.err, m.seen.close()); err != nil {
		return &m.result, err
	}
	return &m.result, m.checkEnd(input.read.Load())
}

// checkEnd returns an error if an input with so many bytes was only a part of an export.
func (m *importing) checkEnd(size int64) error {
	switch {
	case m.Partial, len(m.result.Bad) > 0: // bad lines fail the import anyway, and may not have been counted
		return nil
	case size == 0: // perhaps the command that should have written it has failed
		return fmt.Errorf("%w: it is empty", ErrIncomplete)
	}
	return m.tally.check()
}

// readAll yields the records to write, and notes the other lines.
func (m *importing) readAll(ctx context.Context, yield func(backup.Record) bool) {
	for m.err == nil && m.result.StoppedAt == 0 {
		object, err := m.objects.next()
		if errors.Is(err, io.EOF) || ctx.Err() != nil {
			return
		}
		m.line, m.nth = m.objects.position()
		if err != nil {
			m.noteBad(backup.Name{}, err)
			if !errors.As(err, new(rowError)) {
				m.result.StoppedAt = m.line
			}
		} else if r, ok := m.accept(object); ok && !yield(r) {
			return
		}
	}
}

// accept returns the record of an object, and whether it is to be written.
func (m *importing) accept(object []byte) (_ backup.Record, ok bool) {
	r, err := m.parse(object)
	hidden, isHidden := errors.AsType[hiddenError](err)
	if err != nil && !isHidden {
		m.noteBad(r.Name(), err)
		return r, false
	}
	if !bytes.HasPrefix(r.Key.Name(), m.Prefix) || m.SkipGuarded && !r.Database.IsOrdinary() {
		if m.SkipGuarded && !r.Database.IsOrdinary() && r.Database == m.placement.databaseOf(0) && !slices.Contains(m.result.Warnings, skipWarning) {
			m.warn(skipWarning)
		}
		m.result.Skipped++
		return r, false
	}
	if isHidden {
		m.err = fmt.Errorf("line %d: %w; or add --db 0, which moves the keys into database 0", m.line, hidden.error)
		return r, false
	}
	var earlier uint64
	if earlier, m.err = m.seen.first(r.Name(), m.line); earlier != 0 {
		m.noteBad(r.Name(), fmt.Errorf("line %d already has it; keep one of them, or list the values as siblings", earlier))
	}
	return r, earlier == 0 && m.err == nil
}

// parse returns the record of a line, or of a plain object.
func (m *importing) parse(object []byte) (_ backup.Record, err error) {
	if m.Mapping.Key != "" {
		if object, err = m.Mapping.line(object); err != nil {
			return backup.Record{}, err
		}
	}
	r, counted, err := m.placement.parse(object, time.Now(), m.Zone)
	m.tally.add(counted)
	return r, err
}

func (m *importing) warn(text string) { m.result.Warnings = append(m.result.Warnings, text) }

// noteBad lists the latest object as bad. The name is zero if it is not known.
func (m *importing) noteBad(n backup.Name, why error) {
	message := why.Error()
	if !n.IsZero() {
		message = describe(n) + ": " + message
	}
	if m.nth > 1 {
		message = fmt.Sprintf("object %d: %s", m.nth, message)
	}
	if m.result.Bad = append(m.result.Bad, BadLine{m.line, message}); len(m.result.Bad) == MaxBad {
		m.result.StoppedAt = m.line
	}
}

// count adds the answers of the nodes to the result.
func (m *importing) count(done *backup.Restoration) {
	r := &m.result
	r.Datacentre = done.Datacentre
	r.Written, r.Same, r.Expired, r.MoreBad = done.Written, done.Present-done.Different, done.Expired, done.MoreFailed
	r.Different, r.DifferentKeys = done.Different, done.DifferentKeys
	for _, f := range done.Failed {
		name := f.Name()
		line, err := m.seen.first(name, 0)
		m.err = cmp.Or(m.err, err)
		r.Bad = append(r.Bad, BadLine{line, describe(name) + ": " + f.Message})
	}
	slices.SortStableFunc(r.Bad, func(a, b BadLine) int { return cmp.Compare(a.Line, b.Line) })
}

// interruptible is an input whose reads end with a context, also while a pipe is silent. It counts the bytes.
type interruptible struct {
	pipe *io.PipeReader
	stop func() bool
	read atomic.Int64
}

func newInterruptible(ctx context.Context, in io.Reader) *interruptible {
	r, w := io.Pipe()
	go func() {
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	return &interruptible{pipe: r, stop: context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })}
}

func (i *interruptible) Read(b []byte) (int, error) {
	n, err := i.pipe.Read(b)
	i.read.Add(int64(n))
	return n, err
}

func (i *interruptible) close() {
	i.stop()
	_ = i.pipe.Close() // never fails
}
