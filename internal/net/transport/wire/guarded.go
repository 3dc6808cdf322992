package wire

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/merkle"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// Upper bounds for encoded lengths, without keys, data and states.
const (
	guardBytes        = fieldBytes + varintBytes + fixedBytes
	guardedKeyBytes   = flagBytes + fieldBytes
	guardedValueBytes = 2*fieldBytes + 2*flagBytes + 2*fixedBytes + 5*varintBytes
	guardedStepBytes  = 2*fieldBytes + 5*flagBytes + fixedBytes + 4*varintBytes
	guardedWriteBytes = fieldBytes + flagBytes + 3*varintBytes + guardedValueBytes
)

// guardedSize returns a bound for the length of a message about guarded keys, and 0 for other messages.
func guardedSize(m core.Message) int {
	switch m := m.(type) {
	case *core.Propose:
		size := guardedKeyBytes + len(m.Key.Bytes()) + 4*varintBytes + fixedBytes
		if m.Write != nil {
			size += guardedWriteBytes + len(m.Write.Value.Data)
		}
		if m.Step != nil {
			size += guardedStepBytes + len(m.Step.Last.Bytes())
			for _, key := range m.Step.Held {
				size += max(fieldBytes+key.Len(), minElementBytes)
			}
		}
		return size
	case *core.Proposed:
		return 2*flagBytes + fixedBytes + 3*varintBytes + guardedValueBytes + len(m.Value.Data)
	case *core.Postponed, *core.ListenReply:
		return varintBytes
	case *core.Listen:
		return guardedKeyBytes + len(m.Key.Bytes()) + 2*varintBytes + flagBytes + fixedBytes
	case *core.ReadMany:
		return readManySize(m)
	case *core.ReadManyReply:
		return readManyReplySize(m)
	case *core.Prepare:
		return guardBytes + guardedKeyBytes + len(m.Key.Bytes()) + 4*varintBytes + 3*flagBytes
	case *core.Prepared:
		return 2*fixedBytes + 3*flagBytes + 6*varintBytes + fieldBytes + len(m.State)
	case *core.Accept:
		return guardBytes + guardedKeyBytes + len(m.Key.Bytes()) + 6*varintBytes + 6*flagBytes + 3*fixedBytes + fieldBytes + len(m.State)
	case *core.Accepted:
		return 2*fixedBytes + flagBytes + 3*varintBytes
	case *core.Erase:
		return guardBytes + guardedKeyBytes + len(m.Key.Bytes()) + varintBytes
	case *core.Scan:
		spans := fieldBytes + 2*varintBytes*len(m.Spans)
		return guardBytes + guardedKeyBytes + len(m.After.Bytes()) + 4*flagBytes + 2*varintBytes + fieldBytes + len(m.Prefix) + spans
	case *core.Scanned:
		size := 2*fixedBytes + varintBytes + guardedKeyBytes + len(m.Through.Bytes()) + 3*flagBytes + 2*fieldBytes + len(m.Cells)*merkle.CellBytes
		if m.Count != nil {
			size += 2*fieldBytes + varintBytes + treeHashBytes
		}
		for _, s := range m.States {
			size += 2*fieldBytes + guardedKeyBytes + len(s.Key.Bytes()) + 2*varintBytes + flagBytes + len(s.State)
		}
		return size
	}
	return 0
}

// encodeGuarded converts a message about guarded keys that has no struct in a roundSlot.
func encodeGuarded(out *peerpb.Envelope, m core.Message) {
	switch m := m.(type) {
	case *core.Postponed:
		out.Message = &peerpb.Envelope_Postponed{Postponed: &peerpb.Postponed{Bytes: uint32(m.Bytes)}}
	case *core.ReadMany:
		out.Message = &peerpb.Envelope_ReadMany{ReadMany: encodeReadMany(m)}
	case *core.ReadManyReply:
		out.Message = &peerpb.Envelope_ReadManyReply{ReadManyReply: encodeReadManyReply(m)}
	case *core.Listen:
		out.Message = &peerpb.Envelope_Listen{Listen: &peerpb.Listen{
			Database: uint32(m.Key.Database()), Key: m.Key.Bytes(), Version: m.Version, Exists: m.Exists, Rivals: m.Rivals, Waited: uint64(m.Waited),
		}}
	case *core.ListenReply:
		out.Message = &peerpb.Envelope_ListenReply{ListenReply: &peerpb.ListenReply{Ahead: uint32(m.Ahead)}}
	case *core.Prepare:
		out.Message = &peerpb.Envelope_Prepare{Prepare: &peerpb.Prepare{
			Guard: encodeGuard(m.Guard), Database: uint32(m.Key.Database()), Key: m.Key.Bytes(), First: uint64(m.First), Last: uint64(m.Last),
			Cleans: m.Cleans, Peeks: m.Peeks, Known: uint64(m.Known), OnlyUse: m.OnlyUse, Allowance: uint32(m.Allowance),
		}}
	case *core.Prepared:
		out.Message = &peerpb.Envelope_Prepared{Prepared: &peerpb.Prepared{
			Disk: m.Disk, Granted: m.Granted, Promised: uint64(m.Promised), Accepted: uint64(m.Accepted), State: m.State, Age: uint64(max(0, m.Age)),
			Lived: uint64(m.Lived), Full: m.Full, LostPromise: m.LostPromise, Sealed: uint64(m.Sealed), Start: m.Start, Clock: uint64(m.Clock),
			Omitted: uint32(m.Omitted),
		}}
	case *core.Erase:
		out.Message = &peerpb.Envelope_Erase{Erase: &peerpb.Erase{
			Guard: encodeGuard(m.Guard), Database: uint32(m.Key.Database()), Key: m.Key.Bytes(), Ballot: uint64(m.Ballot),
		}}
	case *core.Scan:
		limit := m.Bounded().Limit
		out.Message = &peerpb.Envelope_Scan{Scan: &peerpb.Scan{
			Guard: encodeGuard(m.Guard), AfterDatabase: uint32(m.After.Database()), After: m.After.Bytes(), Database: uint32(m.Database),
			Prefix: m.Prefix, Data: m.Data, Keys: uint32(limit.Keys), Bytes: uint32(limit.Bytes),
			Spans: encodeTreeSpans(m.Spans), Parts: uint32(m.Parts), Outbids: uint64(m.Outbids), Seals: m.Seals, Counts: m.Counts,
		}}
	case *core.Scanned:
		out.Message = &peerpb.Envelope_Scanned{Scanned: encodeScanned(m)}
	default:
		panic(fmt.Sprintf("wire: no encoding for %T", m))
	}
}

func encodeGuard(n ring.Name) *peerpb.GuardName {
	return &peerpb.GuardName{Number: n.Number, Digest: n.Digest}
}

func encodeGuardedValue(out *peerpb.ProposedValue, v *clientop.GuardedValue) {
	*out = peerpb.ProposedValue{
		Type: uint32(v.Type), Data: v.Data, Expires: v.Expires, Version: v.Version, Ttl: uint64(v.TTL), Left: uint64(v.Left),
		Stamp: v.Stamp, Time: v.Time, Omitted: uint32(v.Omitted), Removed: v.Removed, FromRedis: v.FromRedis,
	}
}

func encodeStep(s *clientop.GuardedStep) *peerpb.ProposedStep {
	if s == nil {
		return nil
	}
	out := &peerpb.ProposedStep{
		Kind: uint32(s.Kind), Id: s.ID, Losses: s.Losses, Stamp: s.Stamp, Writes: s.Writes, Last: s.Last.Bytes(), LastStamp: s.LastStamp,
		Large: s.Large, AnySize: s.AnySize, Passive: s.Passive, Verifies: s.Verifies, Installs: s.Installs, Patience: uint32(s.Patience.Milliseconds()),
	}
	for _, key := range s.Held {
		out.Held = append(out.Held, key.Bytes())
	}
	return out
}

func encodeScanned(m *core.Scanned) *peerpb.Scanned {
	out := &peerpb.Scanned{
		Disk: m.Disk, States: make([]*peerpb.AcceptedState, len(m.States)),
		ThroughDatabase: uint32(m.Through.Database()), Through: m.Through.Bytes(), Done: m.Done,
		LostPromise: uint64(m.LostPromise), Sealed: uint64(m.Sealed), Start: m.Start, Clock: uint64(m.Clock),
	}
	if m.Count != nil {
		out.Count = &peerpb.KeyCount{Keys: m.Count.Keys, Hash: encodeRoot(m.Count.Hash)}
	}
	if m.Depth != 0 {
		out.Cells = encodeCellsReply(&core.CellsReply{Depth: m.Depth, Cells: m.Cells}).CellsReply
	}
	for i, s := range m.States {
		out.States[i] = &peerpb.AcceptedState{
			Database: uint32(s.Key.Database()), Key: s.Key.Bytes(), Ballot: uint64(s.Ballot), State: s.State, Lived: uint64(s.Lived), Pending: s.Pending,
		}
	}
	return out
}

// guardedMessage is message for the messages about guarded keys.
func guardedMessage(in *peerpb.Envelope) (m core.Message, reply bool, err error) {
	switch in := in.Message.(type) {
	case *peerpb.Envelope_Propose:
		return asRequest(propose(in.Propose))
	case *peerpb.Envelope_Proposed:
		return asReply(proposed(in.Proposed))
	case *peerpb.Envelope_Postponed:
		return asReply(postponed(in.Postponed))
	case *peerpb.Envelope_ReadMany:
		return asRequest(readMany(in.ReadMany))
	case *peerpb.Envelope_ReadManyReply:
		return asReply(readManyReply(in.ReadManyReply))
	case *peerpb.Envelope_Listen:
		return asRequest(listen(in.Listen))
	case *peerpb.Envelope_ListenReply:
		return asReply(&core.ListenReply{Ahead: int(min(in.ListenReply.Ahead, math.MaxUint16))}, nil)
	case *peerpb.Envelope_Prepare:
		return asRequest(prepare(in.Prepare))
	case *peerpb.Envelope_Prepared:
		return asReply(prepared(in.Prepared))
	case *peerpb.Envelope_Accept:
		return asRequest(accept(in.Accept))
	case *peerpb.Envelope_Accepted:
		return asReply(accepted(in.Accepted))
	case *peerpb.Envelope_Erase:
		return asRequest(erase(in.Erase))
	case *peerpb.Envelope_Scan:
		return asRequest(guardedScan(in.Scan))
	case *peerpb.Envelope_Scanned:
		return asReply(scanned(in.Scanned))
	}
	return nil, false, errUnknown
}

func listen(in *peerpb.Listen) (core.Message, error) {
	key, err := kvstore.ParseGuardedKey(uint64(in.Database), in.Key)
	seen := clientop.Listening{Version: in.Version, Exists: in.Exists, Rivals: in.Rivals, Waited: nanoseconds(in.Waited)}
	return &core.Listen{Key: key, Listening: seen}, err
}

func propose(in *peerpb.Propose) (core.Message, error) {
	key, keyErr := kvstore.ParseGuardedKey(uint64(in.Database), in.Key)
	write, writeErr := guardedWrite(in.Write)
	step, stepErr := guardedStep(in.Step, in.Write != nil)
	out := &core.Propose{
		Key: key, Write: write, Step: step, Serial: in.Serial, Open: in.Open, Start: in.Start, BeginBy: nanoseconds(in.BeginBy), Peeks: in.Peeks,
		Allowance: valueSize(in.Allowance),
	}
	if err := cmp.Or(keyErr, writeErr, stepErr); err != nil {
		return nil, err
	}
	if core.KeepsDataOfWrite(out) && out.ReplacedVersion() == 0 {
		return nil, errors.New("a write lacks its data, but does not name the version that has it")
	}
	return out, nil
}

func guardedStep(in *peerpb.ProposedStep, hasWrite bool) (*clientop.GuardedStep, error) {
	if in == nil {
		return nil, nil
	}
	kind, err := enum(int32(in.Kind), clientop.WaitStep)
	switch {
	case err != nil:
		return nil, err
	case hasWrite != (kind == clientop.HoldStep || kind == clientop.CommitStep):
		return nil, errors.New("only holds and commits have a write, and they need one")
	case kind == clientop.HoldStep && len(in.Last) == 0:
		return nil, errors.New("a hold names no last key")
	case len(in.Held) >= clientop.MaxTransactionKeys:
		return nil, fmt.Errorf("a commit has %d held keys; the limit is %d", len(in.Held), clientop.MaxTransactionKeys-1)
	}
	out := &clientop.GuardedStep{
		Kind: kind, ID: in.Id, Losses: in.Losses, Stamp: in.Stamp, Writes: in.Writes, Large: in.Large, AnySize: in.AnySize, LastStamp: in.LastStamp,
		Passive: in.Passive, Verifies: in.Verifies, Installs: in.Installs, Patience: min(time.Duration(in.Patience)*time.Millisecond, clientop.MaxPatience),
	}
	for _, name := range in.Held {
		key, err := kvstore.ParseKey(name)
		if err != nil {
			return nil, err
		}
		out.Held = append(out.Held, key)
	}
	if len(in.Last) > 0 {
		out.Last, err = kvstore.ParseKey(in.Last)
	}
	return out, cmp.Or(err, checkBallots(in.Stamp, in.LastStamp))
}

func guardedWrite(in *peerpb.ProposedWrite) (*clientop.GuardedWrite, error) {
	if in == nil {
		return nil, nil
	}
	if in.Above > clientop.MaxRestoredVersion {
		return nil, fmt.Errorf("a restored version is %d; the limit is %d", in.Above, uint64(clientop.MaxRestoredVersion))
	}
	condition, conditionErr := enum(in.Condition, clientop.IfFromRedis)
	value, valueErr := guardedValue(in.Value)
	return &clientop.GuardedWrite{If: condition, Version: in.Version, Value: value, Losses: in.Losses, Above: in.Above}, cmp.Or(conditionErr, valueErr)
}

func guardedValue(in *peerpb.ProposedValue) (clientop.GuardedValue, error) {
	if n := len(in.GetData()); n > clientop.MaxGuardedBytes {
		return clientop.GuardedValue{}, fmt.Errorf("a guarded value has %d bytes; the limit is %d", n, clientop.MaxGuardedBytes)
	}
	if in.GetExpires() < 0 {
		return clientop.GuardedValue{}, fmt.Errorf("the end of a guarded value is %d; it must not be negative", in.GetExpires())
	}
	typ, err := enum(int32(in.GetType()), types.MaxType)
	out := clientop.GuardedValue{
		Type: typ, Data: bytesOrNil(in.GetData()), Expires: in.GetExpires(), Version: in.GetVersion(),
		TTL: nanoseconds(in.GetTtl()), Left: nanoseconds(in.GetLeft()), Stamp: in.GetStamp(), Time: max(0, in.GetTime()), Removed: in.GetRemoved(),
		FromRedis: in.GetFromRedis(), Omitted: valueSize(in.GetOmitted()),
	}
	return out, cmp.Or(err, checkBallots(out.Version, out.Stamp, out.Removed))
}

func proposed(in *peerpb.Proposed) (core.Message, error) {
	code, codeErr := code(in.Code)
	value, valueErr := guardedValue(in.Value)
	return &core.Proposed{
		Code: code, Value: value, Again: in.Again, Start: in.Start, Clock: nanoseconds(in.Clock), Delay: nanoseconds(in.Delay),
		AcceptedWithin: nanoseconds(in.AcceptedWithin),
	}, cmp.Or(codeErr, valueErr)
}

func postponed(in *peerpb.Postponed) (core.Message, error) {
	if in.Bytes > core.MaxGuardedStateBytes {
		return nil, fmt.Errorf("an answer is postponed for %d bytes; the limit is %d", in.Bytes, core.MaxGuardedStateBytes)
	}
	return &core.Postponed{Bytes: int(in.Bytes)}, nil
}

func prepare(in *peerpb.Prepare) (core.Message, error) {
	if in.First > in.Last {
		return nil, fmt.Errorf("the first ballot of a round is %d and the last one %d", in.First, in.Last)
	}
	name, guardErr := guard(in.Guard)
	key, keyErr := kvstore.ParseGuardedKey(uint64(in.Database), in.Key)
	out := &core.Prepare{
		Guard: name, Key: key, First: core.Ballot(in.First), Last: core.Ballot(in.Last), Cleans: in.Cleans, Peeks: in.Peeks,
		Known: core.Ballot(in.Known), OnlyUse: in.OnlyUse, Allowance: valueSize(in.Allowance),
	}
	return out, cmp.Or(guardErr, keyErr, checkBallots(in.Last, in.Known))
}

func prepared(in *peerpb.Prepared) (core.Message, error) {
	return &core.Prepared{
		Disk: in.Disk, Granted: in.Granted, Promised: core.Ballot(in.Promised), Accepted: core.Ballot(in.Accepted),
		State: bytesOrNil(in.State), Age: time.Duration(min(in.Age, math.MaxInt64)), Lived: nanoseconds(in.Lived), Full: in.Full,
		LostPromise: in.LostPromise, Sealed: core.Ballot(in.Sealed), Start: in.Start, Clock: nanoseconds(in.Clock), Omitted: valueSize(in.Omitted),
	}, cmp.Or(checkBallots(in.Promised, in.Accepted, in.Sealed), checkGuardedState(in.State))
}

func accept(in *peerpb.Accept) (core.Message, error) {
	if in.First > in.Ballot {
		return nil, fmt.Errorf("the first ballot of a round is %d and the last one %d", in.First, in.Ballot)
	}
	name, guardErr := guard(in.Guard)
	key, keyErr := kvstore.ParseGuardedKey(uint64(in.Database), in.Key)
	out := &core.Accept{
		Guard: name, Key: key, Ballot: core.Ballot(in.Ballot), State: bytesOrNil(in.State), Lived: nanoseconds(in.Lived),
		UsesReserve: in.UsesReserve, First: core.Ballot(in.First), Base: core.Ballot(in.Base), Expired: in.Expired,
		DataOf: core.ReqID(in.DataOf), DataStart: in.DataStart, Start: in.Start, AcceptBy: nanoseconds(in.AcceptBy), KeepsData: in.KeepsData,
		DataVersion: in.DataVersion, KeepsHeldData: in.KeepsHeldData,
	}
	return out, cmp.Or(guardErr, keyErr, checkBallots(in.Ballot, in.Base, in.DataVersion), checkGuardedState(in.State))
}

func accepted(in *peerpb.Accepted) (core.Message, error) {
	out := &core.Accepted{
		Disk: in.Disk, Granted: in.Granted, Promised: core.Ballot(in.Promised), Lived: nanoseconds(in.Lived),
		Start: in.Start, Clock: nanoseconds(in.Clock),
	}
	return out, checkBallots(in.Promised)
}

func erase(in *peerpb.Erase) (core.Message, error) {
	name, guardErr := guard(in.Guard)
	key, keyErr := kvstore.ParseGuardedKey(uint64(in.Database), in.Key)
	return &core.Erase{Guard: name, Key: key, Ballot: core.Ballot(in.Ballot)}, cmp.Or(guardErr, keyErr, checkBallots(in.Ballot))
}

func guardedScan(in *peerpb.Scan) (core.Message, error) {
	if in.Database > kvstore.MaxDatabase {
		return nil, fmt.Errorf("the database of a scan is %d; the limit is %d", in.Database, kvstore.MaxDatabase)
	}
	if in.Parts > core.MaxSpanParts {
		return nil, fmt.Errorf("a scan asks for %d parts of each span; the limit is %d", in.Parts, core.MaxSpanParts)
	}
	name, guardErr := guard(in.Guard)
	key, keyErr := guardedAfter(in.AfterDatabase, in.After)
	options, optionsErr := listOptions(in.Prefix, in.Data, in.Keys, in.Bytes)
	spans, spansErr := treeSpans(in.Spans)
	m := &core.Scan{
		Guard: name, After: key, Database: kvstore.Database(in.Database), ListOptions: options, Spans: spans, Parts: uint8(in.Parts),
		Outbids: core.Ballot(in.Outbids), Seals: in.Seals, Counts: in.Counts,
	}
	return m, cmp.Or(guardErr, keyErr, optionsErr, spansErr, checkBallots(in.Outbids))
}

func scanned(in *peerpb.Scanned) (core.Message, error) {
	if len(in.States) > clientop.MaxListKeys {
		return nil, fmt.Errorf("a scan has %d states; the limit is %d", len(in.States), clientop.MaxListKeys)
	}
	through, throughErr := guardedAfter(in.ThroughDatabase, in.Through)
	states, statesErr := each(in.States, func(n int, s *peerpb.AcceptedState) (core.AcceptedState, error) {
		key, keyErr := kvstore.ParseGuardedKey(uint64(s.Database), s.Key)
		if err := cmp.Or(keyErr, checkBallots(s.Ballot), checkGuardedState(s.State)); err != nil {
			return core.AcceptedState{}, fmt.Errorf("state %d of %d: %w", n, len(in.States), err)
		}
		return core.AcceptedState{
			Key: key, Ballot: core.Ballot(s.Ballot), State: bytesOrNil(s.State), Lived: nanoseconds(s.Lived), Pending: s.Pending,
		}, nil
	})
	m := &core.Scanned{
		Disk: in.Disk, States: states, Through: through, Done: in.Done, Start: in.Start, Clock: nanoseconds(in.Clock),
		LostPromise: core.Ballot(in.LostPromise), Sealed: core.Ballot(in.Sealed),
	}
	if in.Count != nil {
		hash, err := rootOf(in.Count.Hash)
		if err != nil {
			return nil, err
		}
		m.Count = &core.KeyCount{Keys: in.Count.Keys, Hash: hash}
	}
	if in.Cells.GetDepth() != 0 {
		tree, err := cellsReply(in.Cells)
		if err != nil {
			return nil, err
		}
		m.Depth, m.Cells = tree.Depth, tree.Cells
	}
	return m, cmp.Or(throughErr, statesErr, checkBallots(in.LostPromise, in.Sealed))
}

func guard(in *peerpb.GuardName) (ring.Name, error) {
	if n := in.GetNumber(); n > decision.MaxGuardNumber {
		return ring.Name{}, fmt.Errorf("the number of a guard is %d; the limit is %d", n, decision.MaxGuardNumber)
	}
	return ring.Name{Number: in.GetNumber(), Digest: in.GetDigest()}, nil
}

// guardedAfter is after for a guarded key.
func guardedAfter(database uint32, b []byte) (kvstore.GuardedKey, error) {
	if database == 0 && len(b) == 0 {
		return kvstore.GuardedKey{}, nil
	}
	key, err := kvstore.ParseGuardedKey(uint64(database), b)
	if err != nil {
		return key, fmt.Errorf("the key of a scan: %w", err)
	}
	return key, nil
}

// nanoseconds returns a duration. It is at most 146 years, so that the sum of two does not overflow.
func nanoseconds(n uint64) time.Duration { return time.Duration(min(n, math.MaxInt64/2)) }

// checkBallots checks that ballots or versions have at most 63 bits.
func checkBallots(ballots ...uint64) error {
	for _, b := range ballots {
		if b > math.MaxInt64 {
			return fmt.Errorf("a ballot or version is %d; the limit is %d", b, int64(math.MaxInt64))
		}
	}
	return nil
}

func checkGuardedState(state []byte) error {
	if len(state) > core.MaxGuardedStateBytes {
		return fmt.Errorf("the state of a guarded key has %d bytes; the limit is %d", len(state), core.MaxGuardedStateBytes)
	}
	return nil
}
