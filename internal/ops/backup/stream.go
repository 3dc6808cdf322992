package backup

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
)

// ErrJoined means that another backup follows the end of a backup.
var ErrJoined = errors.New("another backup follows the first one")

// stream is a backup that a restore can read only once.
type stream struct {
	*restoring
	in        io.Reader
	headBytes int
	places    []place // of the blocks that were read
	highest   uint64  // version of their guarded keys
	joined    bool    // another backup follows
}

// restoreStream restores a backup that can be read only once. If its head has no highest version, that is known at the end.
func (r *restoring) restoreStream(ctx context.Context) error {
	in := bufio.NewReaderSize(r.In, firstSectionBytes)
	head, size, err := r.codec.readHead(in)
	if err == nil && head.Since != "" {
		err = fmt.Errorf("it has only the changes since the backup %s; name the files as arguments", head.Since)
	}
	if err != nil {
		return invalid(fmt.Errorf("standard input: %w", err))
	}
	if err := r.prepareDatabase0(&head, true); err != nil {
		return err
	}
	r.addRead(int64(size))
	if err := r.raiseVersions(ctx, head.Cluster, head.HighestVersion); err != nil {
		return err
	}
	s := &stream{restoring: r, in: in, headBytes: size}
	err = share(ctx, r.Nodes, r.Nodes.writers(), r.batches(s.records), r.write)
	if err == nil && head.HighestVersion == 0 {
		err = r.raiseVersions(ctx, head.Cluster, s.highest)
	}
	if err == nil && s.joined {
		err = ErrJoined
	}
	return err
}

// records yields the records, and reports damage.
func (s *stream) records(yield func(Record) bool) {
	for {
		f, err := readFrame(s.in)
		at := Damage{File: stdinName, Offset: s.addRead(int64(f.size()))}
		if err != nil { // nobody knows where the next frame begins
			at.Why = noEOF(err).Error() + "; what follows was not restored"
			s.addDamage(at)
			return
		}
		at.Bytes = int64(f.size())
		if f.kind == kindEnd {
			s.readEnd(&f, at)
			return
		}
		s.places = append(s.places, place{offset: at.Offset, partition: f.partition, size: uint32(f.size())})
		b, err := s.codec.block(&f)
		if err != nil {
			at.Why = err.Error()
			s.addDamage(at)
			continue
		}
		if f.isPartial() {
			s.warnOfPartial()
		}
		s.highest = max(s.highest, HighestIn(b.Records))
		for _, rec := range b.Records {
			if !yield(rec) {
				return
			}
		}
	}
}

// readEnd checks that no block was missing, and that nothing follows the backup.
func (s *stream) readEnd(end *frame, at Damage) {
	_, err := s.codec.checkEnd(end, s.in, s.places, s.headBytes)
	s.joined = errors.Is(err, ErrJoined)
	if err != nil && !s.joined {
		at.Why = err.Error()
		s.addDamage(at)
	}
}
