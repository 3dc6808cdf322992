package backup

import (
	"context"
	"errors"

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

// Check reads backups completely, and checks that each is based on the one before. An error means that a
// file is not a complete backup, or cannot be opened. progress gets the bytes that were read.
func Check(ctx context.Context, paths []string, progress func(done, total int64)) (*Report, error) {
	files, err := openChain(NewCodec(maxSectionBytes), paths)
	if err != nil {
		return nil, err
	}
	r := &Report{Damages: Damages{Damage: []Damage{}}}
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
