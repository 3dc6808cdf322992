package nodestatus

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// Refill is the progress of a node that copies its partitions to an empty disk. The numbers count since the start of its
// process.
type Refill struct {
	Partitions     int    `json:"partitions"`                       // the partitions that the node had to copy
	Left           int    `json:"left"`                             // the partitions that it has not copied yet
	Bytes          uint64 `json:"bytes"`                            // the size of the keys and values that it has copied
	BytesLeft      uint64 `json:"bytes_left,omitzero"`              // an estimate; absent until something has been copied
	BytesPerSecond uint64 `json:"bytes_per_second,omitzero"`        // the recent rate
	SecondsLeft    int64  `json:"seconds_left,omitzero" public:"-"` // an estimate; absent if there is none
	WaitsFor       string `json:"waits_for,omitempty"`              // a member that must answer, and does not
	DiskFull       bool   `json:"disk_full,omitzero"`               // the node is full, so the rest may not fit
}

// RefillOf returns the refill of a member, or nil if its disk is filled or there is no such member.
func RefillOf(m *telemetry.MemberStatus) *Refill {
	if m == nil || !m.Fill.IsFilling() {
		return nil
	}
	f := m.Fill
	if m.Status == core.Dead { // its last record says what it did while it ran
		f.Rate, f.WaitsFor = 0, ""
	}
	if m.DiskFull { // no rate says when there will be space
		f.Rate = 0
	}
	left, _ := f.TimeLeft()
	return &Refill{
		Partitions: int(f.Partitions), Left: int(f.Left), Bytes: f.Bytes, BytesLeft: f.BytesLeft, BytesPerSecond: f.Rate,
		SecondsLeft: int64(left / time.Second), WaitsFor: string(f.WaitsFor), DiskFull: m.DiskFull,
	}
}

// Missing says what the node must still copy, such as "40 of 64 partitions left, about 1.2 GiB or 41s at 30.0 MiB/s".
func (r *Refill) Missing() string {
	text := fmt.Sprintf("%d of %s left", r.Left, plural(r.Partitions, "partition"))
	if r.BytesLeft > 0 {
		text += ", about " + space.Size(r.BytesLeft)
	}
	if r.SecondsLeft > 0 {
		text += fmt.Sprintf(" or %v at %s/s", time.Duration(r.SecondsLeft)*time.Second, space.Size(r.BytesPerSecond))
	}
	return text
}

// Doing returns what follows the node's name in a note about it.
func (r *Refill) Doing() string {
	text := "is refilling its disk: " + r.Missing()
	if r.WaitsFor != "" {
		text += "; it is waiting for " + r.WaitsFor + ", which does not answer"
	}
	if r.DiskFull {
		text += "; it is full, so it may not finish until you give it more space or delete keys"
	}
	return text
}

// DescribeFilling says how far a member's new disk is filled.
func DescribeFilling(m *telemetry.MemberStatus) string {
	return fmt.Sprintf("it has a new disk, and must still copy %d of %d partitions", m.Fill.Left, m.Fill.Partitions)
}
