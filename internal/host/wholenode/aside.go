package wholenode

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/replica"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/storage"
	"github.com/dynamo-kv/dynamo/internal/storage/engines"
)

// asideInterval is how often a node looks whether an operator has removed the data that was set aside. The status does not
// look for itself, because it must answer while the disk hangs.
const asideInterval = 5 * time.Second

// SetAside returns the folders with data that the node has set aside. The caller must not change the result.
func (s *Service) SetAside() []string { return *cmp.Or(s.aside.Load(), new([]string)) }

// listAside updates the result of SetAside.
func (s *Service) listAside() {
	if folders, err := engines.ListAside(s.options.Storage); err == nil {
		s.aside.Store(&folders)
	}
}

// watchAside calls listAside until no folder is left, or ctx ends.
func (s *Service) watchAside(ctx context.Context) {
	for len(s.SetAside()) > 0 {
		select {
		case <-ctx.Done():
			return
		case <-time.After(asideInterval):
			s.listAside()
		}
	}
}

// keepWrites copies what a start has written from data that was set aside to the new data.
func (s *Service) keepWrites(folder string, start uint64, layouts []*ring.Layout) (err error) {
	from, err := engines.OpenAside(s.options.Storage, folder)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, from.Close()) }()
	to, _, err := engines.Open(s.options.Storage)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, to.Close()) }()
	return replica.CarryOver(from, s.id, start, layouts, func(batch []kvstore.Write) error {
		return storage.Commit(to, kvstore.Sync, batch...)
	})
}
