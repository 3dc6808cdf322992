package wholenode

import (
	"context"
	"log/slog"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// logRefill logs the refill of this node's disk until ctx ends. volatile says that the cluster forms anew, without its data,
// when all its nodes restart together.
func (p *Parts) logRefill(ctx context.Context, logger *slog.Logger, volatile bool) {
	l := refillLog{logger: logger, volatile: volatile}
	for {
		changed, st := p.Runtime.Changed(), p.Runtime.Status()
		if self := st.Member(st.Self); self != nil {
			l.update(self.Fill, st.PullsLeft)
			if st.Serving {
				l.serves(st.Layouts.HasPartitions(st.Self) && st.Layouts.Stamp().Layout.Number == 1 && self.Fill.Partitions == 0)
			}
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return
		}
	}
}

// refillLog logs how a refill changes.
type refillLog struct {
	logger     *slog.Logger
	volatile   bool // see logRefill; false once the node serves
	last       core.Fill
	incomplete uint32 // the number in the latest warning
}

// update logs what has changed. pullsLeft counts the partitions that the node must still copy for a layout change.
func (l *refillLog) update(f core.Fill, pullsLeft int) {
	begun := !l.last.IsFilling() && f.Partitions > l.last.Partitions
	if begun {
		l.logger.Info("the refill of the disk begins", "partitions", f.Partitions)
	}
	if f.WaitsFor != "" && f.WaitsFor != l.last.WaitsFor {
		l.logger.Warn("the refill is waiting for a member that does not answer; start or remove it", "peer", string(f.WaitsFor))
	}
	// One warning comes at the first such partition, and one with the total.
	if f.Incomplete > l.incomplete && (l.incomplete == 0 || !f.IsFilling() && pullsLeft == 0) {
		l.incomplete = f.Incomplete
		l.logger.Warn("data may be lost: partitions were copied from too few filled owners", "partitions", f.Incomplete)
	}
	if (begun || l.last.IsFilling()) && !f.IsFilling() {
		l.logger.Info("the refill of the disk has ended", "partitions", f.Partitions, "bytes", f.Bytes)
	}
	l.last = f
}

// serves warns when a node with a volatile cluster begins to serve, if it has formed the cluster. Nobody is left who could know
// whether there was one before.
func (l *refillLog) serves(formed bool) {
	if l.volatile && formed {
		l.logger.Warn("the nodes have formed a new cluster; if they had one before, its data is lost, because the engine is memory")
	}
	l.volatile = false
}
