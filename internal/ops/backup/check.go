package backup

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// MaxDamage limits the damaged parts in a report.
const MaxDamage = 1000

// Damages has the damaged parts of files.
type Damages struct {
	Damage     []Damage `json:"damage"`
	MoreDamage int      `json:"more_damage,omitzero"` // parts that are not listed
}

func (s *Damages) add(d Damage) {
	if len(s.Damage) < MaxDamage {
		s.Damage = append(s.Damage, d)
	} else {
		s.MoreDamage++
	}
}

// Report is the result of a check.
type Report struct {
	Files []Info `json:"files"`
	Damages
}

// PartialWarning explains Totals.Partial to a user.
const PartialWarning = "the backup may lack keys or have old values, because owners were down or refilling their disks when it was made"

// stdinName stands for the name of a file that is read as a stream.
const stdinName = "standard input"

// MayBeIncomplete reports whether a restore of the files could miss keys. Only the last file matters, because an incremental
// backup has all that the earlier files lack.
func (r *Report) MayBeIncomplete() bool { return r.Files[len(r.Files)-1].Partial > 0 }

// CheckStream is Check for one backup that can be read only once. The first damage ends it with an error.
func CheckStream(ctx context.Context, from io.Reader, progress func(done, total int64)) (*Report, error) {
	info, err := NewCodec(maxSectionBytes).checkStream(ctx, bufio.NewReaderSize(from, firstSectionBytes), progress)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", stdinName, noEOF(err))
	}
	return &Report{Files: []Info{info}, Damage: []Damage{}}, nil
}

func (c *Codec) checkStream(ctx context.Context, in io.Reader, progress func(done, total int64)) (Info, error) {
	head, headBytes, err := c.readHead(in)
	if err != nil {
		return Info{}, err
	}
	index := newWriter(c, &head) // it writes nothing, and only checks the order of the blocks
	index.offset = int64(headBytes)
	for ctx.Err() == nil {
		f, err := readFrame(in)
		if err != nil {
			return Info{}, err
		}
		if f.kind == kindEnd {
			totals, err := c.checkEnd(&f, in, index.places, headBytes)
			if err == nil && index.left > 0 {
				err = fmt.Errorf("its end is damaged: %w", errMalformed)
			}
			return Info{File: stdinName, Head: head, Totals: totals, Bytes: index.offset + int64(f.size()) + tailBytes}, err
		}
		if int(f.partition) >= head.Partitions {
			return Info{}, errMalformed
		}
		b, err := c.block(&f)
		if err == nil {
			err = index.note(&f, b, nil, f.partition)
		}
		if err != nil {
			return Info{}, fmt.Errorf("the block at %d is damaged: %w", index.offset, err)
		}
		index.offset += int64(f.size())
		progress(index.offset, 0)
	}
	return Info{}, context.Cause(ctx)
}

// checkEnd compares the last frame of a stream with the blocks that were read, and checks that only the tail follows.
func (c *Codec) checkEnd(end *frame, rest io.Reader, read []place, headBytes int) (Totals, error) {
	totals, places, err := c.decodeEnd(end, int64(headBytes))
	if err != nil {
		return totals, fmt.Errorf("its end is damaged: %w", err)
	}
	tail, err := io.ReadAll(io.LimitReader(rest, tailBytes+int64(len(signature))))
	if err != nil {
		return totals, err
	}
	following, hasTail := bytes.CutPrefix(tail, appendTail(nil, end.size()))
	switch {
	case !hasTail || !slices.Equal(places, read):
		return totals, fmt.Errorf("its end is damaged: %w", errMalformed)
	case HasSignature(following):
		return totals, ErrJoined
	case len(following) > 0:
		return totals, errors.New("other data follows its end")
	}
	return totals, nil
}

// Check reads backups completely, and checks that each is based on the one before. An error means that a
// file is not a complete backup, or cannot be opened. progress gets the bytes that were read.
func Check(ctx context.Context, paths []string, progress func(done, total int64)) (*Report, error) {
	files, err := openChain(NewCodec(maxSectionBytes), paths)
	if err != nil {
		return nil, err
	}
	r := &Report{Damage: []Damage{}}
	var done, total int64
	for _, f := range files {
		r.Files = append(r.Files, f.Info)
		total += f.Bytes
	}
	for _, f := range files {
		for p := range ring.Partition(f.Partitions) {
			if ctx.Err() != nil {
				return nil, errors.Join(context.Cause(ctx), files.close())
			}
			for c := f.newCursor(p, Name{}, false, r.add); len(c.records) > 0; {
				c.next()
			}
			for _, at := range f.part(p) {
				done += int64(at.size)
			}
			progress(done, total)
		}
	}
	return r, files.close()
}
