package joining

import (
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/gossip"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/roster"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// join is a waiting Join request.
type join struct {
	request   *clientop.Request
	seeds     []int // indexes into Joiner.seeds
	startedAt time.Duration
	deadline  time.Duration

	// refusedAt is when a seed first refused this node, or core.Never. The refusal may be
	// caused by an earlier instance that has just stopped. So it is final only when it
	// has lasted for longer than this instance could cause it.
	refusedAt time.Duration
}

// Join makes this node a member of its seeds' cluster. The reply comes when the node has
// stored the cluster, members and layouts durably, or has failed to join.
func (jn *Joiner) Join(now core.Now, j *clientop.Request, out *core.Out) {
	if code, why := jn.checkJoin(j); code != contract.CodeOK {
		out.Replies = append(out.Replies, clientop.Reply{Request: j, Result: clientop.Result{Code: code}, Detail: why})
		return
	}
	waiting := join{request: j, startedAt: now.Mono, deadline: j.Deadline, refusedAt: core.Never}
	for _, addr := range j.Seeds {
		if i := jn.addSeed(addr); !slices.Contains(waiting.seeds, i) {
			waiting.seeds = append(waiting.seeds, i)
		}
	}
	jn.joins = append(jn.joins, waiting)
	jn.nextSeedRequest = now.Mono
}

// checkJoin returns why a Join request is refused, or contract.CodeOK.
func (jn *Joiner) checkJoin(j *clientop.Request) (contract.Code, string) {
	bad := slices.IndexFunc(j.Seeds, func(addr string) bool { return addr == "" || len(addr) > roster.MaxAddrBytes })
	switch {
	case len(j.Seeds) == 0:
		return contract.CodeRefused, "no seed is given; give the address of at least one node of the cluster"
	case bad >= 0:
		return contract.CodeRefused, fmt.Sprintf("seed %d has %d bytes; 1 to %d are allowed", bad+1, len(j.Seeds[bad]), roster.MaxAddrBytes)
	case len(jn.seeds)+len(j.Seeds) > gossip.MaxSeeds:
		return contract.CodeRefused, fmt.Sprintf("%d seeds, with the earlier ones; at most %d are allowed", len(jn.seeds)+len(j.Seeds), gossip.MaxSeeds)
	case len(jn.joins) >= maxJoins:
		return contract.CodeOverloaded, fmt.Sprintf("%d join requests are already waiting; try again when one has finished", len(jn.joins))
	}
	return contract.CodeOK, ""
}

// FinishJoins answers the Join requests that have succeeded or failed.
func (jn *Joiner) FinishJoins(now core.Now, out *core.Out) {
	waiting := jn.joins[:0]
	for _, j := range jn.joins {
		code, why := jn.joinResult(now, &j, out)
		if code == 0 {
			waiting = append(waiting, j)
			continue
		}
		out.Replies = append(out.Replies, clientop.Reply{Request: j.request, Result: clientop.Result{Code: code}, Detail: why})
	}
	jn.joins = waiting
	foreign := jn.foreignSeed()
	if foreign == nil {
		jn.NotJoined = ""
	}
	if len(jn.joins) == 0 && (foreign == nil || !foreign.asked) {
		jn.leaving = false
	}
}

// joinResult returns the result of a Join request, or 0 while it must wait. The request
// succeeds when this node is durably in the same cluster as one of the seeds.
func (jn *Joiner) joinResult(now core.Now, j *join, out *core.Out) (contract.Code, string) {
	joined := jn.roster.IsDurable() && jn.roster.Cluster != 0
	if joined && (jn.seedThat(j, inCluster, jn.roster.Cluster) != nil || jn.hasOnlyOwnAddress(j)) {
		return contract.CodeOK, ""
	}
	if s := jn.seedThat(j, inCluster, 0); s != nil && joined && !jn.leaving {
		if why := jn.reasonToStay(now, out); why != "" {
			return contract.CodeRefused, fmt.Sprintf("%s, and seed %s is in cluster %016x; start this node with an empty data directory to join another cluster",
				why, s.addr, s.cluster)
		}
	}
	refusal := jn.seedThat(j, refused, 0)
	if refusal == nil {
		j.refusedAt = core.Never
	} else {
		j.refusedAt = min(j.refusedAt, now.Mono)
		if now.Mono-j.refusedAt > jn.health.SilenceTimeout()+jn.cfg.GossipInterval || now.Mono >= j.deadline {
			return contract.CodeRefused, refusal.reason
		}
	}
	if now.Mono >= j.deadline {
		return contract.CodeTimeout, "still waiting for " + jn.describeSeeds(j.seeds)
	}
	return 0, ""
}

// seedThat returns a seed of the Join request that has given this answer since the
// request began, or nil. If cluster is not 0, the seed must be in this cluster.
func (jn *Joiner) seedThat(j *join, a seedAnswer, cluster uint64) *seed {
	for _, i := range j.seeds {
		s := &jn.seeds[i]
		if s.latest == a && s.answeredAt >= j.startedAt && (cluster == 0 || s.cluster == cluster) {
			return s
		}
	}
	return nil
}

// hasOnlyOwnAddress reports whether all seeds of the Join request are this node's own
// address.
func (jn *Joiner) hasOnlyOwnAddress(j *join) bool {
	return !slices.ContainsFunc(j.seeds, func(i int) bool { return jn.seeds[i].latest != ownAddress })
}
