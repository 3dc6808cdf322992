package wholenode

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// databasesToBeEmpty returns the present meanings of Redis database 0 whose keys forbid a change, unless it is forced.
func databasesToBeEmpty(st *telemetry.ClusterStatus, c *clientop.Change) (all []decision.Meaning) {
	divides := c.Kind == clientop.SetReplicas && len(c.Copies) > 1 && st.Decisions.Home == ""
	switch {
	case c.Force:
	case divides && st.Database0.Meaning == decision.Guarded && st.Guard != nil:
		// Without a guard, this node knows of no guarded keys, and a list would make the cluster decide on one. A division hides no
		// keys, so it may miss those of the last moment.
		return []decision.Meaning{decision.Guarded}
	case c.Kind == clientop.SetDatabase0:
		// Until the cluster has decided, the clients of each member may have other keys.
		for i := range st.Members {
			if m := st.Members[i].RedisDatabase0; m != c.Database0 && st.Members[i].State != core.Left && !slices.Contains(all, m) {
				all = append(all, m)
			}
		}
	}
	return all
}

// refusalForKeys returns why the keys in Redis database 0 forbid a change, or "".
func (p *Parts) refusalForKeys(ctx context.Context, st *telemetry.ClusterStatus, c *clientop.Change, timeout time.Duration) string {
	databases := databasesToBeEmpty(st, c)
	if len(databases) == 0 || st.Layouts.Newest() == nil {
		return ""
	}
	if _, reply := p.preview(st, c); reply.Result.Code != contract.CodeOK {
		return reply.Detail
	}
	found, err := p.haveKeys(ctx, databases, timeout)
	switch {
	case err != nil:
		return fmt.Sprintf("it is not known whether Redis database 0 has keys: %v; try again, or use --force", err)
	case !found:
		return ""
	case c.Kind == clientop.SetReplicas:
		return operator.DivisionOfDatabase0 + "; database 0 has keys, so confirm this with --force"
	}
	return "Redis database 0 has keys, which its clients would no longer find; to move them, stop these clients, run 'dynamo export keys.jsonl', " +
		"repeat this command with --force, and run 'dynamo import keys.jsonl --db 0'; if no Redis client needs them, --force is enough, and deletes nothing"
}

// noteRacingWrites returns a note if clients have written to the earlier Redis database 0 after it was found empty.
func (p *Parts) noteRacingWrites(ctx context.Context, before *telemetry.ClusterStatus, c *clientop.Change, timeout time.Duration) []string {
	if c.Kind != clientop.SetDatabase0 {
		return nil
	}
	if !p.awaitDatabase0(ctx, c.Database0, timeout) {
		return []string{"some nodes have not confirmed the change yet, and their Redis clients may still write to the earlier database 0"}
	}
	switch found, err := p.haveKeys(ctx, databasesToBeEmpty(before, c), timeout); {
	case err != nil:
		return []string{fmt.Sprintf("it is not known whether clients have written to the earlier database 0 during the change: %v", err)}
	case found:
		return []string{fmt.Sprintf("clients have written to the earlier database 0 during the change; to move these keys, run "+
			"'dynamo export | dynamo import --redis-database-0 %v --db 0'", before.Database0.Meaning)}
	}
	return nil
}

// awaitDatabase0 reports whether all members use a meaning of Redis database 0 within the timeout.
func (p *Parts) awaitDatabase0(ctx context.Context, wanted decision.Meaning, timeout time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	isBehind := func(m telemetry.MemberStatus) bool { return m.RedisDatabase0 != wanted && m.State != core.Left }
	for {
		changed := p.Runtime.Changed()
		if !slices.ContainsFunc(p.Runtime.Status().Members, isBehind) {
			return true
		}
		select {
		case <-changed:
		case <-ctx.Done():
			return false
		}
	}
}

// haveKeys reports whether one of the databases has a key.
func (p *Parts) haveKeys(ctx context.Context, databases []decision.Meaning, timeout time.Duration) (bool, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	for _, database := range databases {
		q := rules.KeysQuery{Database: kvstore.Database(database), Limit: 1, Timeout: timeout}
		for more := true; more; more = q.Cursor != "" {
			page, result, err := rules.ListKeys(ctx, p.Runtime, q)
			switch {
			case err != nil:
				return false, err
			case result.Code != contract.CodeOK:
				return false, &rules.Refused{Code: result.Code, Message: rules.Explain(q.Op(), result)}
			case len(page.Keys) > 0:
				return true, nil
			}
			q.Cursor = page.Cursor
		}
	}
	return false, nil
}
