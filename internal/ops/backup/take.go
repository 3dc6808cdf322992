package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
)

// Path is the path of the HTTP API that returns a part of the data.
const Path = "/v1/backup"

// FormatHeader is the header that says which version of the format a program can store. Without it, that is 1.
const FormatHeader = "Dynamo-Backup-Format"

// PrefixHeader limits a request to the keys with a prefix, which is percent-encoded. The user then needs rights only for
// these keys.
const PrefixHeader = "Dynamo-Backup-Prefix"

// PartialHeader is set in an answer for which too few filled owners were read, so that it may lack keys or have old values.
// Nodes send such an answer only if the request has the header too, except for those of release 0.9.
const PartialHeader = "Dynamo-Backup-Partial"

// The limits of a list of known keys in a request. MaxKnownBytes is also enough for the longest key.
const (
	MaxKnownBytes = 1 << 20
	knownBytes    = MaxKnownBytes / 2 // of the keys, so that the rest fits too
)

var errNoLayout = errors.New("the cluster has no layout yet; try again when 'dynamo status' shows one")

// TakeOptions has the options of Take.
type TakeOptions struct {
	Nodes  *Nodes
	Status *nodestatus.Status // of a node
	// Path is the file for the backup. If it is empty, the backup goes to Out.
	Path string
	Out  io.Writer
	// Resume continues an interrupted backup in the file. Otherwise Take replaces it.
	Resume bool
	// Since has a backup and the later ones that are based on it. Take then only writes what has changed.
	Since       []string
	SkipGuarded bool           // leave out guarded keys
	Progress    func(Progress) // called often, from several goroutines
}

// taking is a running backup.
type taking struct {
	*TakeOptions
	prefix []byte // see PrefixHeader
	since  chain
	to     *writer
	store  func(*frame, *piece) error // takes the next block of a piece, and advances its part
	name   string                     // of the result, in warnings
	gaps   gaps
}

// piece is the work for a partition.
type piece struct {
	partition ring.Partition
	part      part  // what is written
	earlier   merge // the further keys of the earlier backups
	known     *Block
	body      []byte // known as a frame
	partial   bool   // an answer has had PartialHeader
}

// Take reads all data of a cluster into a backup.
func Take(ctx context.Context, o *TakeOptions) (info Info, err error) {
	codec := NewCodec(maxSectionBytes)
	since, err := openWhole(codec, o.Since)
	if err != nil {
		return Info{}, invalid(err)
	}
	defer func() { err = errors.Join(err, since.close()) }()
	head := Head{
		ID: newID(), Cluster: o.Status.Cluster, Partitions: o.Status.Layout.Partitions, Nodes: len(o.Status.Members), Began: time.Now().UTC(),
		HighestVersion: highestVersionOf(o.Status), Datacentre: o.Nodes.datacentre, RedisDatabase0: recordedDatabase0(o.Status),
	}
	if len(since) > 0 {
		last := since[len(since)-1]
		if head.Since = last.ID; last.Cluster != head.Cluster {
			return Info{}, invalid(fmt.Errorf("%s is a backup of the cluster %s, and this is the cluster %s; make a backup without --since", last.File, last.Cluster, head.Cluster))
		}
	}
	if err := head.valid(); err != nil {
		return Info{}, errNoLayout
	}
	o.Nodes.warnOfSkipping(o.SkipGuarded)
	t := &taking{TakeOptions: o, since: since, name: "backup"}
	t.store = t.add
	if o.Path == "" {
		t.to = newWriter(codec, &head)
		t.to.out, t.to.stream, t.to.format = o.Out, true, formatTypes
		if o.Status.Guarded != nil && !o.SkipGuarded {
			t.to.format = formatGuarded
		}
		if head.RedisDatabase0 == decision.Guarded.String() && !o.SkipGuarded {
			t.to.format = formatGuardedZero
		}
		if err := t.to.writeHead(); err != nil {
			return Info{}, err
		}
		return t.run(ctx)
	}
	to, f, err := openTarget(codec, o.Path, &head, o.Resume, o.Progress)
	if err != nil {
		return Info{}, invalid(err)
	}
	if to.totals.Partial > 0 && !o.Nodes.Partial {
		err = fmt.Errorf("%s has a part that may lack keys; start afresh without --resume, or add --partial", o.Path)
		return Info{}, invalid(errors.Join(err, f.Close()))
	}
	t.to = to
	if info, err = t.run(ctx); err == nil {
		err = errors.Join(f.Sync(), safefile.SyncName(o.Path))
	}
	return info, errors.Join(err, f.Close())
}

// run takes all partitions that are not complete, and ends the file.
func (t *taking) run(ctx context.Context) (Info, error) {
	var left []piece
	for p, reached := range t.to.parts {
		if !reached.done {
			left = append(left, piece{partition: ring.Partition(p), part: reached, partial: reached.partial})
		}
		if reached.partial {
			t.gaps.add(ring.Partition(p))
		}
	}
	if err := share(ctx, t.Nodes, t.Nodes.readers(), slices.Values(left), t.take); err != nil {
		return Info{}, err
	}
	if err := t.to.finish(time.Now().UTC()); err != nil {
		return Info{}, err
	}
	t.reportGaps()
	return Info{File: t.Path, Head: t.to.head, Totals: t.to.totals, Bytes: t.to.offset}, nil
}

// take takes the rest of a partition from a node.
func (t *taking) take(ctx context.Context, addr string, p *piece) error {
	for !p.part.done {
		if err := t.list(p); err != nil {
			return &localError{err}
		}
		if err := t.ask(ctx, addr, p); err != nil {
			return err
		}
	}
	return nil
}

// list prepares the next list of the keys that the earlier backups have, if there are any.
func (t *taking) list(p *piece) error {
	if len(t.since) == 0 || p.known != nil && (p.known.Last() || p.part.through.Compare(p.known.Through) < 0) {
		return nil
	}
	var err error
	if p.earlier == nil {
		p.earlier = t.since.records(p.partition, p.part.through, true, func(d Damage) {
			err = fmt.Errorf("%s is damaged at %d: %s; make a backup without it", d.File, d.Offset, d.Why)
		})
	}
	p.known = &Block{Partition: p.partition}
	for size := 0; err == nil; {
		r, ok := p.earlier.next()
		if !ok {
			break
		}
		p.known.Records = append(p.known.Records, r)
		if size += minRecordBytes + r.Key.Len(); size > knownBytes {
			p.known.Through = r.Name()
			break
		}
	}
	p.body = t.to.codec.AppendBlock(nil, p.known)
	return err
}

// ask asks a node for the next blocks of a partition, and writes them.
func (t *taking) ask(ctx context.Context, addr string, p *piece) error {
	query := url.Values{"partition": {strconv.Itoa(int(p.partition))}}
	if !p.part.through.IsZero() {
		query.Set("after", string(p.part.through.Key.Name()))
	}
	if p.part.through.Key.IsRow() {
		query.Set("after_row", string(p.part.through.Key.SortKey()))
	}
	if p.part.through.IsGuarded() {
		query.Set("after_database", strconv.Itoa(int(p.part.through.Database)))
	}
	if t.SkipGuarded {
		query.Set("skip_guarded", "true")
	}
	answer, err := t.Nodes.ask(ctx, addr, Path, query, t.prefix, p.body)
	if err != nil {
		return t.advise(err)
	}
	if answer.Header.Get(PartialHeader) != "" {
		if err := t.acceptGap(addr, p); err != nil {
			return errors.Join(err, answer.Body.Close())
		}
	}
	in := bufio.NewReader(answer.Body)
	for blocks := 0; err == nil; blocks++ {
		var f frame
		if f, err = readChecked(in); errors.Is(err, io.EOF) && blocks > 0 {
			return answer.Body.Close()
		}
		if err == nil {
			err = t.store(&f, p)
		}
	}
	if _, local := errors.AsType[*localError](err); !local {
		err = fmt.Errorf("%s: %w", addr, noEOF(err))
	}
	return errors.Join(err, answer.Body.Close())
}

// add writes a block.
func (t *taking) add(f *frame, p *piece) error {
	if p.partial {
		f.markPartial()
	}
	reached, err := t.to.add(f, p.partition)
	if err != nil {
		return err
	}
	p.part = reached
	t.Nodes.noteSuccess()
	t.Progress(t.to.progress())
	return nil
}
