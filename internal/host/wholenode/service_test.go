package wholenode

import (
	"errors"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/host/runtime"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// The runtime admits the background work of the storage engine, and a failure of the engine is a
// failure of the node.
func TestStorageHooks(t *testing.T) {
	s, err := New(Options{})
	if err != nil {
		t.Fatal(err)
	}
	p := &Parts{failed: make(chan error, 1)}
	r := &runtime.Options{EngineWork: runtime.NewEngineWork(), Damage: runtime.NewDamage(1)}
	o := s.storageOptions(p, r)
	if o.Background != storage.Background(r.EngineWork) {
		t.Errorf("%v admits the background work of the engine", o.Background)
	}
	failure := errors.New("the disk fails")
	o.OnFailure(failure)
	if got := <-p.failed; !errors.Is(got, failure) {
		t.Errorf("the failure is %v", got)
	}
	if o.Throttled() {
		t.Error("background work is reduced before there are requests")
	}
}
