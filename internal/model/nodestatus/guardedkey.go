package nodestatus

import (
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
)

// GuardedKey says who decides on a guarded key, and what it has. It has no value.
type GuardedKey struct {
	Database  uint8  `json:"database"`
	Node      string `json:"node"`     // the node that was asked
	Position  string `json:"position"` // of the key's hash on the ring, as 16 hexadecimal digits
	Partition int    `json:"partition"`
	// Groups has the owners. There are two groups while the second one copies from the first, and none until the cluster
	// has chosen the owners of guarded keys.
	Groups []Group `json:"groups"`
	// Available is true if the node reaches a majority in each group.
	Available bool   `json:"available"`
	Error     string `json:"error,omitempty"` // why the key could not be read
	// Held is what the key has. It is absent if the key does not exist, or could not be read.
	Held *GuardedValue `json:"held,omitempty"`
}

// Group has the owners of a guarded key, of which a majority decides.
type Group struct {
	Majority  int     `json:"majority"`
	Reachable int     `json:"reachable"` // owners that have their disks and are not dead
	Owners    []Owner `json:"owners"`
}

// Owner is an owner of a guarded key.
type Owner struct {
	ID       string `json:"id"`
	Status   string `json:"status"`    // as seen by the node that was asked
	Disk     string `json:"disk"`      // the ID of the disk that may vote, as 16 hexadecimal digits
	DiskLost bool   `json:"disk_lost"` // the node has another disk, or was removed
}

// GuardedValue describes the value of a guarded key.
type GuardedValue struct {
	Type    string    `json:"type"`             // value, set, map, list or stream
	Version string    `json:"version"`          // a decimal number
	Expires time.Time `json:"expires,omitzero"` // when the value expires; absent if it never does
	Bytes   int       `json:"bytes"`
}

// GuardedKeyOf returns who decides on a guarded key. The cluster must have a layout.
func GuardedKeyOf(st *telemetry.ClusterStatus, key kvstore.GuardedKey) GuardedKey {
	p := st.Layouts.Newest().At(key.Position())
	out := GuardedKey{
		Database: uint8(key.Database()), Node: string(st.Self), Position: fmt.Sprintf("%016x", uint64(key.Position())), Partition: int(p),
		Groups: []Group{},
	}
	if st.Guard == nil {
		return out
	}
	out.Available = true
	for _, live := range st.Guard.Live {
		g := groupOf(st, live, p)
		out.Groups, out.Available = append(out.Groups, g), out.Available && g.Reachable >= g.Majority
	}
	return out
}

func groupOf(st *telemetry.ClusterStatus, g *decision.Group, p ring.Partition) Group {
	out := Group{Majority: g.Majority(p)}
	for _, d := range g.Owners(p) {
		status := core.NoStatus
		if m := st.Member(d.Node); m != nil {
			status = m.Status
		}
		o := Owner{ID: string(d.Node), Status: status.String(), Disk: fmt.Sprintf("%016x", d.Instance), DiskLost: !st.HasDisk(d)}
		if !o.DiskLost && status != core.Dead {
			out.Reachable++
		}
		out.Owners = append(out.Owners, o)
	}
	return out
}
