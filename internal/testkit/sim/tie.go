package sim

import (
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// mayAcceptTTLsInTie reports whether a node's clock is wrong by less than the longest TTLs. It accepts those if half of the
// members share its clock. Its clients name points in time instead of TTLs, so that the model knows exactly when keys expire.
func (p *process) mayAcceptTTLsInTie() bool {
	return p.skew.Abs() > core.MaxClockError && p.skew.Abs() < time.Hour
}
