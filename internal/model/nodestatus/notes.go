package nodestatus

import (
	"fmt"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/space"
)

// Note is a line about something that needs attention. dynamo status and the console show the same ones.
type Note struct {
	Text   string `json:"text"`   // a command in it stands in single quotes
	Urgent bool   `json:"urgent"` // an operator must act; other notes usually end by themselves
	// Topic is the same in notes that the console folds into one. The only topic is redis_refusals.
	Topic string `json:"topic,omitempty"`
}

// noteList collects notes.
type noteList []Note

// when adds a note if its condition holds.
func (n *noteList) when(holds bool, format string, args ...any) {
	if holds {
		*n = append(*n, Note{Text: fmt.Sprintf(format, args...)})
	}
}

// urgentWhen adds an urgent note if its condition holds.
func (n *noteList) urgentWhen(holds bool, format string, args ...any) {
	if holds {
		*n = append(*n, Note{Text: fmt.Sprintf(format, args...), Urgent: true})
	}
}

// Notes returns what needs attention at the time now.
func (st *Status) Notes(now time.Time) []Note {
	n := noteList{}
	n.addCluster(st)
	n.addOldDisks(st)
	n.addRefills(st.Members)
	n.addReplication(st)
	if st.Guarded != nil {
		n.addGuarded(st.Guarded, &st.Advice)
	}
	n.addClock(st.ClockOffset, st.ClockTied)
	n.addWork(st)
	n.addCaches(st)
	n.addRemoval(st, now)
	n.addRedisRefusals(st.RedisRefusals, now)
	n.addRedisOrderWaits(st.RedisOrderWaits)
	n.addSentinelSwitches(st.SentinelSwitches, now)
	n.addCertificate(&st.TLS, now)
	n.addSecret(&st.Secret)
	n.addClientCertificates(st.ClientCertificates, now)
	n.urgentWhen(st.UsersFault != "", "the users file cannot be used, so removed users keep their access, and the node would not start again: %s", st.UsersFault)
	return n
}

// twoClusters says how to make one cluster of two.
const twoClusters = "there are two clusters, and each may have writes that the other lacks; " +
	"save both with 'dynamo backup', and choose one that keeps its disks; only then start each node of the other one " +
	"with an empty data directory, and restore its backup"

// addCluster adds the notes about members and layouts.
func (n *noteList) addCluster(st *Status) {
	t := &st.Transition
	n.urgentWhen(!st.Serving && st.Drain == nil, "this node is not ready; it is waiting for %s", st.WaitsFor)
	n.urgentWhen(st.RemovedBy != "", "%s and others have removed this node with --force, so %s", st.RemovedBy, twoClusters)
	n.urgentWhen(st.RemovedBy == "" && len(st.OtherLine) > 0, "this node and %s have different decisions since a loss was accepted, so %s",
		strings.Join(st.OtherLine, ", "), twoClusters)
	n.urgentWhen(st.Stranded != "", "%s, so %s", st.Stranded, twoClusters)
	n.urgentWhen(st.VotersLost, "all voters that this node knows have lost their disks, but it may not know all members; "+
		"first start or reconnect the other members, and name one of them in --join; only if none is missing, use 'dynamo layout accept-loss'")
	n.urgentWhen(st.NotJoined != "", "%s", st.NotJoined)
	n.addDatabase0(st)
	n.when(st.UnderReplicated, "under-replicated: fewer than %s", plural(st.Layout.Replicas, "node"))
	n.when(t.Left > 0, "this node is copying partitions of the new layout: %d of %s left", t.Left, plural(t.Pulls, "partition"))
	n.urgentWhen(len(t.Blocked) > 0, "the layout change is waiting for these nodes: %s", strings.Join(t.Blocked, ", "))
	for _, m := range st.Members {
		n.urgentWhen(m.DiskHangs, "the disk of %s hangs; check it and the kernel log, and if it does not recover, restart the machine or replace the disk", m.ID)
		n.urgentWhen(m.DiskFull && m.ID != st.Node && m.Status != "dead", "%s is full; enlarge its disk, or delete keys", m.ID)
		explained := m.DiskHangs || st.Advice.covers(m.Home())
		n.urgentWhen(m.State != "left" && m.Status == "dead" && !explained, "%s is dead; %s", m.ID, st.Advice.ForDead(m.ID))
		n.when(m.State == "left" && m.Status == "alive", "%s has left and may be stopped", m.ID)
		n.when(m.Unplaced, "%s gets no partitions, because its datacentre %q has no replicas; correct its --datacentre, or add the datacentre with 'dynamo layout set'",
			m.ID, m.Datacentre)
		n.urgentWhen(m.TooOld, "%s runs a release that is too old for this cluster, and is refused; install the release of the other nodes", m.ID)
	}
	for _, line := range st.Advice.ByForce() {
		n.urgentWhen(true, "%s", line)
	}
}

// addOldDisks adds the notes about disks that are or may be old copies.
func (n *noteList) addOldDisks(st *Status) {
	untrusted := strings.Join(st.Untrusted, ", ")
	waits := st.Serving && untrusted != ""
	n.when(waits && st.Unverified,
		"this node does not remove deleted keys until these members are removed, or confirm that its disk is not an old copy: %s", untrusted)
	n.when(waits && st.Provisional,
		"this node has a new disk, and may have joined through a removed node; it exchanges no data with these members until they answer: %s", untrusted)
	n.urgentWhen(waits && !st.Unverified && (!st.Provisional || len(st.SetAside) > 0),
		"this node replaces a disk that was an old copy, and takes no data from these members until their disks are verified: %s; "+
			"start or remove the dead members", untrusted)
	for _, folder := range st.SetAside {
		n.when(true, "this node has set data aside in %s, which may have the only copy of some writes; "+
			"check it with 'dynamo export --set-aside FOLDER' before you remove it with 'dynamo discard FOLDER'", folder)
	}
}

// addRefills adds the notes about members with new or damaged disks.
func (n *noteList) addRefills(members []Member) {
	for _, m := range members {
		if m.Refill != nil {
			*n = append(*n, Note{Text: m.ID + " " + m.Refill.Doing(), Urgent: m.Refill.WaitsFor != "" || m.Refill.DiskFull})
		}
		n.when(m.KeepsTables && !m.NeedsSalvage, "%s keeps damaged tables until it has copied their data again", m.ID)
		n.urgentWhen(m.NeedsSalvage, "%s keeps damaged tables with data that it could not copy again; stop it, use 'dynamo salvage DIR', and start it with the same disk", m.ID)
		n.urgentWhen(m.Incomplete > 0, "data may be lost: %s has copied %s from too few filled owners", m.ID, plural(m.Incomplete, "partition"))
	}
}

// addGuarded adds the notes about guarded keys.
func (n *noteList) addGuarded(g *Guarded, advice *Advice) {
	n.urgentWhen(g.Unavailable > g.Lost, "guarded keys are unavailable in %d of %s, because this node cannot reach a majority of their owners",
		g.Unavailable-g.Lost, plural(g.Partitions, "partition"))
	n.urgentWhen(g.Lost > 0, "%s", g.DescribeLoss(advice))
	n.when(len(g.Copying) > 0, "guarded keys are moving to new owners; these nodes have not finished: %s", strings.Join(g.Copying, ", "))
	n.when(g.Changing && len(g.Copying)+g.Unavailable == 0, "guarded keys are moving to new owners; 'dynamo layout' says what they wait for")
	behind := strings.Join(g.Behind, ", ")
	n.when(g.Lacking > 0, "guarded keys lack copies, %d in total; these nodes are catching up: %s", g.Lacking, behind)
	n.when(g.Lacking == 0 && behind != "", "these nodes are checking whether they have missed writes of guarded keys: %s", behind)
}

// DescribeLoss says in how many partitions guarded keys have lost too many disks, and how to go on.
func (g *Guarded) DescribeLoss(advice *Advice) string {
	goOn := "the runbook says how to continue"
	if advice.AcceptLoss {
		goOn = "to continue with the remaining data, stop the lock holders and use 'dynamo layout accept-loss --force'"
	}
	return fmt.Sprintf("guarded keys are unavailable in %d of %s, because too many disks of their owners are lost; %s",
		g.Lost, plural(g.Partitions, "partition"), goOn)
}

// addClock adds a note about a wrong clock.
func (n *noteList) addClock(offsetSeconds float64, tied bool) {
	off := time.Duration(offsetSeconds * float64(time.Second))
	direction, effect := "ahead of", ""
	if off < 0 {
		direction = "behind"
	}
	switch {
	case tied:
		effect = ", like half of all clocks, so it keeps expired data, and refuses shorter TTLs and all TTLs of guarded keys"
	case off.Abs() > core.MaxClockError:
		effect = ", so it refuses values with an expiry"
	}
	n.urgentWhen(off != 0, "this node's clock is %v %s those of other nodes%s; check the time services",
		off.Abs().Round(100*time.Millisecond), direction, effect)
}

// addWork adds the notes about the node's data and its background work.
func (n *noteList) addWork(st *Status) {
	h, b, room := &st.Hints, &st.Background, &st.Room
	n.when(st.UnownedPartitions > 0, "this node has unowned keys in %s", plural(st.UnownedPartitions, "partition"))
	for _, m := range st.Members {
		skipped := m.Breaker == "open" || m.Breaker == "half-open"
		n.when(skipped && !st.Advice.covers(m.Home()),
			"this node does not call %s after repeated failures: the circuit breaker is %s", m.ID, m.Breaker)
	}
	for _, p := range h.Pending {
		n.when(true, "this node has hints with %s for %s", plural(p.Keys, "key"), p.Target)
	}
	n.when(h.Refused > 0, "the hint storage is or was full: %s of %s, %d refused", space.Size(h.Bytes), space.Size(h.MaxBytes), h.Refused)
	n.when(st.ReadRepair.Dropped > 0, "the memory for read repair was full: %d repairs are left to anti-entropy", st.ReadRepair.Dropped)
	n.when(b.Throttled, "background work is reduced because requests are slow: p99 %.0f ms, threshold %.0f ms, %d of %s",
		b.P99, b.Threshold, b.Slots, plural(b.MaxSlots, "slot"))
	free := fmt.Sprintf("%s of %s are free, and below %s", space.Size(room.Free), space.Size(room.Total), space.Size(room.FullAt))
	n.urgentWhen(room.State == "full", "this node is full: %s it refuses writes except deletes", free)
	n.urgentWhen(room.State == "low", "this node has little space left: %s it is full", free)
}

// addCertificate adds the notes about the certificate of the node, and about connections without TLS.
func (n *noteList) addCertificate(t *TLS, now time.Time) {
	n.urgentWhen(!t.Until.IsZero() && t.Until.Sub(now) < CertificateNotice,
		"the certificate expires soon or has expired; renew it with 'dynamo cert', or with the authority that has issued it")
	n.urgentWhen(t.Fault != "", "the certificate files have changed and cannot be used, so the node keeps its certificate: %s", t.Fault)
	last := "there have been none since startup"
	if !t.LastPlain.IsZero() {
		last = "the last one was open at " + t.LastPlain.Format(time.RFC3339)
	}
	n.when(t.Optional, "this node also accepts connections without TLS; %s", last)
}

// addSecret adds the notes about the secret file, and about requests without the password.
func (n *noteList) addSecret(s *Secret) {
	n.urgentWhen(s.Fault != "", "the secret file cannot be used, so the node keeps its secrets, and would not start again: %s", s.Fault)
	if len(s.IDs) > 1 {
		n.when(true, "the secret is being rotated: this node uses %s, and also accepts %s", s.IDs[0], strings.Join(s.IDs[1:], ", "))
	}
	last := "there have been none since startup"
	if !s.LastAnonymous.IsZero() {
		last = "the last one came from " + s.LastAnonymousFrom + " at " + s.LastAnonymous.Format(time.RFC3339)
	}
	n.when(s.Optional, "this node also accepts requests without the password; %s", last)
}

// plural returns "1 node" or "2 nodes".
func plural[N int | uint64](n N, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}
