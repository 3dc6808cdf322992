package wholenode

import (
	"errors"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/storage"
)

func TestReopensAreLimited(t *testing.T) {
	var (
		r     reopens
		began time.Time
	)
	for i := range maxReopens {
		if err := r.allow(began.Add(time.Duration(i)*time.Minute), storage.ErrReopen); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.allow(began.Add(reopenWindow-1), storage.ErrReopen); !errors.Is(err, storage.ErrReopen) {
		t.Errorf("one start too many: %v", err)
	}
	if err := r.allow(began.Add(reopenWindow), storage.ErrReopen); err != nil {
		t.Errorf("after the first start has left the window: %v", err)
	}
}
