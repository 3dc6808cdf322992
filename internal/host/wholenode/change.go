package wholenode

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/server/auditlog"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// Change changes the cluster, and waits until the change is decided. The plan says what moves
// because of it. A dry run changes nothing, and has the same reply and plan.
func (s *Service) Change(ctx context.Context, c *clientop.Change, dryRun bool, timeout time.Duration) (clientop.Reply, nodestatus.Plan, error) {
	p, err := s.running()
	if err != nil {
		return clientop.Reply{}, nodestatus.Plan{}, err
	}
	reply, plan := s.change(ctx, p, c, dryRun, timeout)
	return reply, plan, nil
}

func (s *Service) change(ctx context.Context, p *Parts, c *clientop.Change, dryRun bool, timeout time.Duration) (clientop.Reply, nodestatus.Plan) {
	st := p.Runtime.Status()
	if !dryRun {
		reply := s.changeWithAudit(ctx, p, &st, c, timeout)
		if reply.Result.Code != contract.CodeOK {
			return reply, nodestatus.Plan{}
		}
		reply.Notes = append(reply.Notes, p.noteRacingWrites(ctx, &st, c, timeout)...)
		plan, _ := p.preview(&st, c)
		return reply, plan
	}
	if st.Layouts.Newest() == nil {
		return clientop.Reply{Result: clientop.Result{Code: contract.CodeNotReady}}, nodestatus.Plan{}
	}
	if why := p.refusalForKeys(ctx, &st, c, timeout); why != "" {
		return refused(why), nodestatus.Plan{}
	}
	plan, reply := p.preview(&st, c)
	return reply, plan
}

func refused(why string) clientop.Reply {
	return clientop.Reply{Result: clientop.Result{Code: contract.CodeRefused}, Detail: why}
}

// changeWithAudit asks for a change, and writes the request and its outcome to the audit log.
func (s *Service) changeWithAudit(ctx context.Context, p *Parts, st *telemetry.ClusterStatus, c *clientop.Change, timeout time.Duration) clientop.Reply {
	from, details := top.SenderOf(ctx), auditDetails(c)
	// Operators repeat this request until the node may stop, and it destroys nothing. So only the permission is logged.
	logsAll := c.Kind != clientop.StopNode
	if logsAll {
		auditlog.Record(s.logger, from, auditlog.Change, details...)
	}
	reply := refused(p.refusalForKeys(ctx, st, c, timeout))
	if reply.Detail == "" {
		reply = p.Runtime.Change(ctx, c, timeout)
	}
	switch code := reply.Result.Code; {
	case code == contract.CodeOK:
		auditlog.RecordEnd(s.logger, from, auditlog.Change, auditlog.Done, "", details...)
	case !logsAll:
	case code == contract.CodeRefused:
		auditlog.RecordEnd(s.logger, from, auditlog.Change, auditlog.Refused, reply.Detail, details...)
	default:
		auditlog.RecordEnd(s.logger, from, auditlog.Change, auditlog.Unknown, cmp.Or(reply.Detail, code.String()), details...)
	}
	return reply
}

// auditDetails returns all parameters of a change, as attributes for the log.
func auditDetails(c *clientop.Change) []any {
	details := []any{
		"change", c.Kind.String(), "nodes", c.Nodes, "datacentre", c.Datacentre, "replacement", string(c.Replacement), "replicas", c.Replicas,
		"force", c.Force,
	}
	if c.Kind == clientop.SetReplicas {
		copies := make([]string, len(c.Copies))
		for i, in := range c.Copies {
			copies[i] = fmt.Sprintf("%s=%d", in.Datacentre, in.Replicas)
		}
		details = append(details, "r", c.Quorums.R, "w", c.Quorums.W, "copies", copies)
	}
	if c.Kind == clientop.SetFallbacks {
		details = append(details, "fallbacks", c.Fallbacks)
	}
	if c.Kind == clientop.SetDatabase0 {
		details = append(details, "meaning", c.Database0.String())
	}
	return details
}

// preview returns what a change would move, and the reply that it would get.
func (p *Parts) preview(st *telemetry.ClusterStatus, c *clientop.Change) (nodestatus.Plan, clientop.Reply) {
	next, notes, refusal := operator.Preview(st, time.Duration(time.Now().UnixNano()), c)
	if refusal != "" {
		return nodestatus.Plan{}, refused(refusal)
	}
	reply := clientop.Reply{Result: clientop.Result{Code: contract.CodeOK}, Notes: notes}
	if next == nil {
		return nodestatus.Plan{}, reply
	}
	rates := nodestatus.Rates{Partition: p.partitionBytes(st), Second: st.Background.BytesPerSecond}
	if st.Background.Limited && rates.Second == 0 { // only its time is limited
		rates.Second = admission.UsualRate
	}
	if next == st.Layouts.Live[0] {
		rates.Partition = 0 // the change is cancelled, and the owners before it still have everything
	}
	return nodestatus.PlanOf(st.Layouts.Newest(), next, rates), reply
}

// partitionBytes returns the average size of this node's partitions. It is negative if the node
// has none.
func (p *Parts) partitionBytes(st *telemetry.ClusterStatus) int64 {
	load := st.Layouts.Reading().Load(st.Self)
	if load == 0 {
		return -1
	}
	stats := p.Runtime.StorageStats()
	return cmp.Or(stats.DiskBytes, stats.MemoryBytes) / int64(load)
}
