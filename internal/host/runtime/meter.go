package runtime

import (
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

const (
	// measureInterval is the time between two measurements of the free space. Even a fast disk
	// writes less than the reserved space in this time.
	measureInterval = 250 * time.Millisecond

	// An earlier measurement follows after this many written bytes: a share of the total space,
	// and at most measureBytes. So the shards of a small storage soon learn how much they may
	// still store.
	measureShare = 256
	measureBytes = 64 << 20
)

// Meter measures the free space of the storage. It returns an error if that is not possible now.
type Meter func() (kvstore.SpaceReport, error)

// meter measures the free space, and decides when to measure it again.
type meter struct {
	measure Meter         // nil: free space is not measured
	early   chan struct{} // capacity 1; has an element if a measurement is due early
	limit   atomic.Int64  // written bytes after which a measurement is due early
	written atomic.Int64  // bytes since the latest measurement
	failed  bool          // the latest measurement has failed
}

func newMeter(measure Meter) meter { return meter{measure: measure, early: make(chan struct{}, 1)} }

// count counts the bytes of a batch.
func (m *meter) count(batch []kvstore.Write) {
	if m.measure == nil {
		return
	}
	n := 0
	for i := range batch {
		n += len(batch[i].Key) + len(batch[i].Value)
	}
	if m.written.Add(int64(n)) < m.limit.Load() {
		return
	}
	select {
	case m.early <- struct{}{}:
	default:
	}
}

// read measures the free space. ok is false if this has failed; the previous result then stays
// valid.
func (m *meter) read(logger *slog.Logger) (r kvstore.SpaceReport, ok bool) {
	m.written.Store(0)
	r, err := m.measure()
	if err != nil {
		if !m.failed {
			logger.Warn("cannot measure the free storage space; using the previous measurement", "error", err)
		}
		m.failed = true
		return r, false
	}
	m.failed = false
	m.limit.Store(int64(min(r.Total/measureShare, measureBytes)))
	return r, true
}

// watchSpace measures the free space regularly and reports it to Control, until the runtime
// stops.
func (r *Runtime) watchSpace() {
	ticker := time.NewTicker(measureInterval)
	defer ticker.Stop()
	for {
		select {
		case <-r.stop:
			return
		case <-ticker.C:
		case <-r.meter.early:
		}
		if report, ok := r.meter.read(r.logger); ok {
			r.control.do(func(now core.Now, _ *core.Out) { r.machine.MeasuredSpace(now, report) })
		}
	}
}

// logSpace logs a change of the space state.
func (r *Runtime) logSpace(before, now telemetry.SpaceStatus) {
	if before.State == now.State {
		return
	}
	about := []any{"free_bytes", now.Left, "total_bytes", now.Total, "low_at", now.Low, "full_at", now.Full}
	switch now.State {
	case core.SpaceFull:
		r.logger.Error("the storage is full: this node accepts only reads and deletes; free some space, or add nodes", about...)
	case core.SpaceLow:
		r.logger.Warn("the storage is almost full; free some space, or add nodes", about...)
	case core.SpacePlenty:
		r.logger.Info("the storage has enough free space again", about...)
	}
}
