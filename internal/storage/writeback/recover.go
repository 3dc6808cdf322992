package writeback

import (
	"fmt"
	"iter"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/logframe"
	"github.com/dynamo-kv/dynamo/internal/storage/synced"
)

// Found is what the log of an earlier start has left.
type Found struct {
	state    state
	segments [segmentFiles]foundSegment // the older one first
}

// foundSegment is a segment that is not retired. Its file may also be missing, or have only the data of earlier segments.
type foundSegment struct {
	number  uint32
	content []byte          // of the file
	frames  []logframe.Span // up to the first one that is not intact
}

func (s *foundSegment) end() uint32 {
	if len(s.frames) == 0 {
		return 0
	}
	return s.frames[len(s.frames)-1].End
}

// addTo adds the writes to a table.
func (s *foundSegment) addTo(t table) {
	for i := range s.frames {
		for _, r := range s.frames[i].Records {
			w := kvstore.Write{Key: []byte(r.Key), Value: slices.Clip(s.content[r.Off:][:r.Size]), Delete: r.Kind == logframe.KindDelete}
			if r.Kind == logframe.KindAppend {
				w.Value = append(t.valueOf(w.Key), w.Value...)
			}
			t.add(&w).sort() // at once, so that replaced writes take no memory
		}
	}
}

// Read reads the log of a folder, and changes nothing. It returns a storage.Refusal if the log has lost synced writes.
func Read(d Folder, marks synced.Marks) (*Found, error) {
	b, err := d.read(stateName)
	if err != nil {
		return nil, err
	}
	s, hasState := decodeState(b)
	found, hasBegun := &Found{state: s}, len(b) > 0
	var durable []logframe.Position
	for i := range found.segments {
		number := s.first + uint32(i)
		content, err := d.read(fileOf(number))
		if err != nil {
			return nil, err
		}
		frames, positions := logframe.ParseFrames(content, s.saltOf(number), 0)
		if bad := slices.IndexFunc(frames, func(f logframe.Span) bool { return !f.Intact || !f.HasRecords }); bad >= 0 {
			frames = frames[:bad]
		}
		found.segments[i] = foundSegment{number, content, frames}
		mark := marks.Of(fileOf(number))
		durable = append(append(durable, positions...), positionOf(mark))
		hasBegun = hasBegun || len(content) > 0 || mark.End > 0
	}
	isOutdated := slices.ContainsFunc(durable, func(p logframe.Position) bool { return p.Segment >= s.first+segmentFiles })
	if hasBegun && !hasState || isOutdated {
		return nil, &storage.Refusal{File: stateName, What: "the file is missing, damaged or outdated", Remedy: storage.ReplaceDirectory}
	}
	return found, found.check(durable)
}

// check returns a refusal if a segment ends before a position up to which it was durable.
func (f *Found) check(durable []logframe.Position) error {
	for i := range f.segments {
		s := &f.segments[i]
		switch {
		case !slices.ContainsFunc(durable, func(p logframe.Position) bool { return p.Segment == s.number && p.Off > s.end() }):
		case i == 0 && len(f.segments[1].frames) > 0:
			what := fmt.Sprintf("synced writes after byte %d are damaged or missing, and later writes depend on them", s.end())
			return &storage.Refusal{File: fileOf(s.number), What: what, Remedy: storage.ReplaceDirectory}
		default:
			return storage.LostEnd(fileOf(s.number), int64(s.end()))
		}
	}
	return nil
}

// Latest returns the latest write of each key, in the order of the keys.
func (f *Found) Latest() []kvstore.Write {
	t := newTable()
	for i := range f.segments {
		f.segments[i].addTo(t)
	}
	return slices.Collect(t.all)
}

// Replay passes the writes of each segment to apply, which must make them durable in one atomic step. Then it retires the segments.
// size is more than that of the keys and values. Replay returns the number for the next segment.
func (f *Found) Replay(d Folder, apply func(writes iter.Seq[kvstore.Write], size int) error) (next uint32, err error) {
	if len(f.segments[0].content) == 0 && len(f.segments[1].content) == 0 {
		return f.state.first, nil
	}
	for i := range f.segments {
		s := &f.segments[i]
		if len(s.frames) == 0 {
			continue
		}
		// A killed process may have left frames that are not synced. A second replay without them would undo parts of batches.
		if err := d.sync(fileOf(s.number)); err != nil {
			return 0, err
		}
		t := newTable()
		s.addTo(t)
		if err := apply(t.all, int(s.end())); err != nil {
			return 0, err
		}
	}
	next = f.state.first + segmentFiles
	if err := d.save(state{first: next, salt: f.state.salt}); err != nil {
		return 0, err
	}
	for number := range uint32(segmentFiles) {
		_ = d.FS.Remove(d.join(fileOf(number))) // a file that stays is reused
	}
	return next, nil
}
