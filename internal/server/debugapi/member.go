package debugapi

import (
	"cmp"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/net/transport/wire"
)

// membersOf returns the members of a status. at is the time of the answer.
func membersOf(st *telemetry.ClusterStatus, at time.Time) []Member {
	tokens := tokensOf(st.Layouts)
	out := make([]Member, len(st.Members))
	for i := range st.Members {
		m := &st.Members[i]
		out[i] = memberOf(&m.Member)
		out[i].Status = m.Status.String()
		out[i].Timestamp = Time{at.UTC()}
		if owned := tokens[m.ID]; owned != nil {
			out[i].Tokens = owned
		}
	}
	return out
}

// tokensOf returns the partitions of each owner in the newest layout, in ascending order.
func tokensOf(layouts core.LayoutState) map[id.Node][]uint32 {
	newest := layouts.Newest()
	if newest == nil {
		return nil
	}
	tokens := make(map[id.Node][]uint32, len(newest.Members()))
	for p := range newest.Partitions() {
		for _, n := range newest.Owners(ring.Partition(p)) {
			tokens[n] = append(tokens[n], uint32(p))
		}
	}
	return tokens
}

// memberOf converts a member to JSON. Converting it back with record gives the same member.
func memberOf(m *core.Member) Member {
	return Member{
		NodeID: string(m.ID), Address: m.Addr, Heartbeat: m.Heartbeat, Tokens: []uint32{},
		Record: &Record{
			Zone: m.Zone, Datacentre: m.Datacentre, Weight: m.Weight,
			Instance: digits(m.Instance), Start: digits(m.Start),
			Incarnation: m.Incarnation, Changed: m.Changed, State: m.State.String(),
			Layout: layoutOf(m.Stamp.Layout), Phase: m.Stamp.Phase.String(), Synced: layoutOf(m.Synced),
			Renewed: optionalDigits(m.Renewed), Copied: optionalDigits(m.Copied),
		},
	}
}

// optionalDigits is like digits, but returns nothing for 0.
func optionalDigits(n uint64) string {
	if n == 0 {
		return ""
	}
	return digits(n)
}

func layoutOf(n ring.Name) Layout { return Layout{Number: n.Number, Digest: digits(n.Digest)} }

// record returns the member's record. It makes the same checks as the binary decoder.
func (m *Member) record() (out core.Member, err error) {
	if out.ID, err = id.ParseNode(m.NodeID); err != nil {
		return out, err
	}
	r := m.Record
	if r == nil {
		return out, fmt.Errorf("the record of member %s is missing", m.NodeID)
	}
	out.Addr, out.Heartbeat = m.Address, m.Heartbeat
	out.Zone, out.Datacentre, out.Weight = r.Zone, r.Datacentre, r.Weight
	out.Incarnation, out.Changed = r.Incarnation, r.Changed
	out.Stamp.Layout.Number, out.Synced.Number = r.Layout.Number, r.Synced.Number
	var faults [8]error // the first one is reported
	out.State, faults[0] = parseEnum("state", r.State, core.Joining, core.Left)
	out.Stamp.Phase, faults[1] = parseEnum("phase", r.Phase, core.PhaseNone, core.PhaseDone)
	out.Instance, faults[2] = parseDigits("instance", r.Instance, 0)
	out.Start, faults[3] = parseDigits("start", r.Start, 0)
	out.Stamp.Layout.Digest, faults[4] = parseDigits("the digest of layout", r.Layout.Digest, 0)
	out.Synced.Digest, faults[5] = parseDigits("the digest of synced", r.Synced.Digest, 0)
	out.Renewed, faults[6] = parseDigits("renewed", r.Renewed, 0)
	out.Copied, faults[7] = parseDigits("copied", r.Copied, 0)
	if err := cmp.Or(checkRecord(&out), cmp.Or(faults[:]...)); err != nil {
		return out, fmt.Errorf("member %s: %w", m.NodeID, err)
	}
	return out, nil
}

// checkRecord checks the values that people configure.
func checkRecord(m *core.Member) error {
	for _, text := range []struct {
		what, is string
		least    int
		most     int
	}{
		{"address", m.Addr, 1, wire.MaxAddrBytes},
		{"zone", m.Zone, 0, ring.MaxZoneBytes},
		{"datacentre", m.Datacentre, 0, ring.MaxZoneBytes},
	} {
		if n := len(text.is); n < text.least || n > text.most || !utf8.ValidString(text.is) {
			return fmt.Errorf("the %s has %d bytes; it must be UTF-8 of %d to %d bytes", text.what, n, text.least, text.most)
		}
	}
	if m.Weight == 0 {
		return fmt.Errorf("the weight is 0; it must be at least 1")
	}
	return nil
}

// parseEnum returns the value between first and last whose String is s.
func parseEnum[T interface {
	~uint8
	String() string
}](what, s string, first, last T,
) (T, error) {
	var known []string
	for v := first; v <= last; v++ {
		if v.String() == s {
			return v, nil
		}
		known = append(known, v.String())
	}
	return 0, fmt.Errorf("the %s is %q; it must be one of %s", what, excerpt(s), strings.Join(known, ", "))
}
