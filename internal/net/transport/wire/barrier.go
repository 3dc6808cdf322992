package wire

import (
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// encodeBarrier encodes a message of a barrier.
func encodeBarrier(out *peerpb.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.Barrier:
		b := &peerpb.Barrier{
			Target: m.Target, Serial: m.Serial, Members: m.Members,
			Step: uint32(m.Progress.Step), Left: m.Progress.Left, WaitsFor: string(m.Progress.WaitsFor),
		}
		for _, n := range m.Skipped {
			b.Skipped = append(b.Skipped, string(n))
		}
		out.Message = &peerpb.Envelope_Barrier{Barrier: b}
	case *core.BarrierReply:
		out.Message = &peerpb.Envelope_BarrierReply{BarrierReply: &peerpb.BarrierReply{
			Shards: m.Shards, Left: m.Left, WaitsFor: string(m.WaitsFor), Cancelled: m.Cancelled,
		}}
	}
}

// barrierSize returns an upper limit for the size of such a message, or 0 for other messages.
func barrierSize(m core.Message) int {
	switch m := m.(type) {
	case *core.Barrier:
		return 3*varintBytes + fixedBytes + fieldBytes + len(m.Target) + (1+len(m.Skipped))*(fieldBytes+id.MaxNodeBytes)
	case *core.BarrierReply:
		return 2*varintBytes + flagBytes + fieldBytes + len(m.WaitsFor)
	}
	return 0
}

// barrierMessage continues the function message.
func barrierMessage(in *peerpb.Envelope) (m core.Message, reply bool, err error) {
	switch in := in.Message.(type) {
	case *peerpb.Envelope_Barrier:
		return asRequest(barrier(in.Barrier))
	case *peerpb.Envelope_BarrierReply:
		return asReply(barrierReply(in.BarrierReply))
	case *peerpb.Envelope_Published:
		return asRequest(published(in.Published))
	case *peerpb.Envelope_ScriptAsk:
		return asRequest(scriptAsk(in.ScriptAsk))
	case *peerpb.Envelope_ScriptReply:
		return asReply(scriptReply(in.ScriptReply))
	}
	return redisClientsMessage(in)
}

func barrier(in *peerpb.Barrier) (core.Message, error) {
	if in.Step < uint32(core.StepBegin) || in.Step > uint32(core.StepPassed) {
		return nil, fmt.Errorf("a barrier has the unknown step %d", in.Step)
	}
	if len(in.Skipped) > id.MaxMembers {
		return nil, fmt.Errorf("a barrier skips %d nodes; a cluster has at most %d", len(in.Skipped), id.MaxMembers)
	}
	skipped, skippedErr := each(in.Skipped, func(_ int, n string) (id.Node, error) { return id.ParseNode(n) })
	waitsFor, err := optionalNode(in.WaitsFor)
	return &core.Barrier{
		Target: in.Target, Serial: in.Serial, Members: in.Members, Skipped: skipped,
		Progress: core.BarrierProgress{Step: core.BarrierStep(in.Step), Left: in.Left, WaitsFor: waitsFor},
	}, errors.Join(skippedErr, err)
}

func barrierReply(in *peerpb.BarrierReply) (core.Message, error) {
	if in.Shards < 1 || in.Shards >= core.MaxShards {
		return nil, fmt.Errorf("a node has %d shards; it must have 1 to %d", in.Shards, core.MaxShards-1)
	}
	waitsFor, err := optionalNode(in.WaitsFor)
	return &core.BarrierReply{Shards: in.Shards, Left: in.Left, WaitsFor: waitsFor, Cancelled: in.Cancelled}, err
}

func optionalNode(name string) (id.Node, error) {
	if name == "" {
		return "", nil
	}
	return id.ParseNode(name)
}
