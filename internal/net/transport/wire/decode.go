package wire

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/net/transport/peerpb"
)

// ErrInvalid is wrapped by every error of a Decoder and of DecodeHello.
var ErrInvalid = errors.New("invalid message")

// errUnknown means that an envelope comes from a newer node. It has an unknown message or
// enum value.
var errUnknown = errors.New("unknown kind of message")

// Result has the results of Decode.
type Result struct {
	Delivered int // envelopes that were delivered
	Unknown   int // envelopes that were skipped because only newer nodes know them
	// Part is set if the message was a part instead of envelopes. Its data is a slice of
	// the input.
	Part *Part
}

// envelope converts an envelope and checks it.
func envelope(now time.Duration, in *peerpb.Envelope) (*core.Envelope, error) {
	if in.Partition >= id.MaxPartitions {
		return nil, fmt.Errorf("the partition is %d; it must be less than %d", in.Partition, id.MaxPartitions)
	}
	if in.Remaining < 1 || in.Remaining > uint64(id.MaxMessageAge) {
		return nil, fmt.Errorf("the remaining time is %d ns; it must be between 1 and %d", in.Remaining, id.MaxMessageAge)
	}
	stamp, err := stamp(in.LayoutNumber, in.LayoutDigest, in.Phase)
	if err != nil {
		return nil, err
	}
	m, reply, err := message(in)
	if err == nil && len(in.Rows) > 0 {
		err = markRows(m, in.Rows)
	}
	if err != nil {
		return nil, err
	}
	return &core.Envelope{
		Req:       core.ReqID(in.Req),
		Reply:     reply,
		Start:     in.Start,
		Partition: ring.Partition(in.Partition),
		Stamp:     stamp,
		Deadline:  now + time.Duration(in.Remaining),
		Voted:     in.VoteNumber,
		Traffic:   core.Traffic(min(in.Traffic, uint32(core.TrafficBackground))),
		Trace:     decodeTrace(in.Trace),
		Msg:       m,
	}, nil
}

// message returns the message of an envelope and reports whether it is a reply.
func message(in *peerpb.Envelope) (m core.Message, reply bool, err error) {
	switch in := in.Message.(type) {
	case *peerpb.Envelope_Apply:
		return asRequest(apply(in.Apply))
	case *peerpb.Envelope_Applied:
		return asReply(core.AppliedWith(in.Applied.GetRate()), nil)
	case *peerpb.Envelope_Hint:
		return asRequest(hint(in.Hint))
	case *peerpb.Envelope_Hinted:
		return asReply(&core.Hinted{}, nil)
	case *peerpb.Envelope_Relay:
		return asRequest(relay(in.Relay))
	case *peerpb.Envelope_Relayed:
		return asReply(&core.Relayed{}, nil)
	case *peerpb.Envelope_Read:
		return asRequest(read(in.Read))
	case *peerpb.Envelope_ReadReply:
		return asReply(readReply(in.ReadReply))
	case *peerpb.Envelope_Refused:
		return asReply(refused(in.Refused))
	case *peerpb.Envelope_Forward:
		return asRequest(forward(in.Forward))
	case *peerpb.Envelope_Forwarded:
		return asReply(forwarded(in.Forwarded))
	case *peerpb.Envelope_Gossip:
		return asRequest(gossip(in.Gossip.State))
	case *peerpb.Envelope_GossipReply:
		return asReply(gossipReply(in.GossipReply.State))
	}
	return backgroundMessage(in)
}

// backgroundMessage is message for the messages of background work.
func backgroundMessage(in *peerpb.Envelope) (m core.Message, reply bool, err error) {
	switch in := in.Message.(type) {
	case *peerpb.Envelope_Pull:
		return asRequest(pull(in.Pull))
	case *peerpb.Envelope_PullReply:
		return asReply(pullReply(in.PullReply))
	case *peerpb.Envelope_Slice:
		return asRequest(slice(in.Slice))
	case *peerpb.Envelope_List:
		return asRequest(list(in.List))
	case *peerpb.Envelope_Listed:
		return asReply(listed(in.Listed))
	case *peerpb.Envelope_TreeCompare:
		return asRequest(treeCompare(in.TreeCompare))
	case *peerpb.Envelope_TreeDiffer:
		return asReply(treeDiffer(in.TreeDiffer))
	case *peerpb.Envelope_CellsAsk:
		return asRequest(cellsAsk(in.CellsAsk))
	case *peerpb.Envelope_CellsReply:
		return asReply(cellsReply(in.CellsReply))
	case *peerpb.Envelope_BucketAsk:
		return asRequest(bucketAsk(in.BucketAsk))
	case *peerpb.Envelope_BucketReply:
		return asReply(bucketReply(in.BucketReply))
	case *peerpb.Envelope_Track:
		return asRequest(track(in.Track))
	case *peerpb.Envelope_Tracked:
		return asReply(tracked(in.Tracked))
	case *peerpb.Envelope_Confirm:
		return asRequest(confirm(in.Confirm))
	case *peerpb.Envelope_Confirmed:
		return asReply(confirmed(in.Confirmed))
	case *peerpb.Envelope_Forget:
		return asRequest(forget(in.Forget))
	case *peerpb.Envelope_Forgotten:
		return asReply(forgotten(in.Forgotten))
	case *peerpb.Envelope_Poll:
		return asRequest(poll(in.Poll))
	case *peerpb.Envelope_Polled:
		return asReply(polled(in.Polled))
	case *peerpb.Envelope_Trim:
		return asRequest(trim(in.Trim))
	case *peerpb.Envelope_Vote:
		return asRequest(vote(in.Vote))
	case *peerpb.Envelope_Voted:
		return asReply(voted(in.Voted))
	}
	return barrierMessage(in)
}

func asRequest(m core.Message, err error) (core.Message, bool, error) { return m, false, err }
func asReply(m core.Message, err error) (core.Message, bool, error)   { return m, true, err }

func stamp(number, digest uint64, p peerpb.Phase) (core.Stamp, error) {
	phase, err := phase(p)
	return core.Stamp{Layout: ring.Name{Number: number, Digest: digest}, Phase: phase}, err
}

// after returns the key after which a scan continues, or none if it is at the start.
func after(b []byte) (kvstore.Key, error) {
	if len(b) == 0 {
		return kvstore.Key{}, nil
	}
	key, err := kvstore.ParseKey(b)
	if err != nil {
		return key, fmt.Errorf("the key of a scan: %w", err)
	}
	return key, nil
}

func read(in *peerpb.Read) (core.Message, error) {
	key, err := kvstore.ParseKey(in.Key)
	out := &core.Read{Key: key, Hints: in.Hints, Known: in.Known, Allowance: int32(valueSize(in.Allowance)), Head: in.Head}
	if n := len(in.WriteId); n != 0 && n != len(out.Write) {
		return nil, fmt.Errorf("the write ID of a read has %d bytes; it must have %d or none", n, len(out.Write))
	}
	copy(out.Write[:], in.WriteId)
	switch {
	case len(in.Names) > types.MaxNames:
		return nil, fmt.Errorf("a read has %d names of fields; the limit is %d", len(in.Names), types.MaxNames)
	case len(in.Names) > 0:
		out.Names = in.Names
	case len(in.Since) > 0 && err == nil:
		out.Since = new(version.Clock)
		*out.Since, err = clock(in.Since)
	}
	return out, err
}

// setOrSummary decodes the summary if there is one, and otherwise the set.
func setOrSummary(whole, summarized []byte) (s version.Siblings, summary *version.Summary, err error) {
	if len(summarized) > 0 {
		summary, err = version.DecodeSummary(summarized)
	} else {
		s, err = set(whole)
	}
	return s, summary, err
}

// set decodes a sibling set that uses all of b. The data of its versions are slices of b.
func set(b []byte) (version.Siblings, error) {
	if len(b) == 0 {
		return version.Siblings{}, nil
	}
	s, rest, err := version.DecodeSiblings(b)
	if err != nil {
		return version.Siblings{}, err
	}
	if len(rest) > 0 {
		return version.Siblings{}, fmt.Errorf("there are %d bytes after the sibling set", len(rest))
	}
	for i := range s.Versions {
		if n := len(s.Versions[i].Data); n > id.MaxValueBytes {
			return version.Siblings{}, fmt.Errorf("a value has %d bytes; the limit is %d", n, id.MaxValueBytes)
		}
	}
	return s, nil
}

// clock decodes a clock that uses all of b.
func clock(b []byte) (version.Clock, error) {
	c, rest, err := version.DecodeClock(b)
	if err != nil {
		return version.Clock{}, err
	}
	if len(rest) > 0 {
		return version.Clock{}, fmt.Errorf("there are %d bytes after the clock", len(rest))
	}
	return c, nil
}

func apply(in *peerpb.Apply) (core.Message, error) {
	key, err := kvstore.ParseKey(in.Key)
	if err != nil {
		return nil, err
	}
	s, summary, err := setOrSummary(in.Set, in.Summary)
	return &core.Apply{Key: key, Set: s, Summary: summary, Whole: in.Whole}, err
}

func relay(in *peerpb.Relay) (core.Message, error) {
	key, err := kvstore.ParseKey(in.Key)
	if err != nil {
		return nil, err
	}
	s, summary, err := setOrSummary(in.Set, in.Summary)
	return &core.Relay{Key: key, Set: s, Summary: summary, Whole: in.Whole}, err
}

func hint(in *peerpb.Hint) (core.Message, error) {
	key, err := kvstore.ParseKey(in.Key)
	if err != nil {
		return nil, err
	}
	owner, err := id.ParseNode(in.Owner)
	if err != nil {
		return nil, fmt.Errorf("the owner of a hint: %w", err)
	}
	s, err := set(in.Set)
	return &core.Hint{Key: key, Set: s, Owner: owner}, err
}

// valueSize converts an allowance, or the size of a value that is left out.
func valueSize(n uint32) int { return int(min(n, clientop.AnyBytes)) }

func readReply(in *peerpb.ReadReply) (core.Message, error) {
	s, summary, err := setOrSummary(in.Set, in.Summary)
	m := &core.ReadReply{
		Set: s, Summary: summary, Excerpt: in.Excerpt, Unfilled: in.Unfilled, Same: in.Same, Rate: in.Rate, Kept: in.Kept,
		Omitted: int32(valueSize(in.Omitted)),
	}
	if err != nil || !in.Replaced {
		return m, err
	}
	m.Replaced = new(version.Clock)
	*m.Replaced, err = clock(in.ReplacedDots)
	return m, err
}

func refused(in *peerpb.Refused) (core.Message, error) {
	why, err := refusal(in.Why)
	return &core.Refused{Why: why, Attempt: in.Attempt, Clock: time.Duration(in.Clock), Searching: in.Searching}, err
}

func forward(in *peerpb.Forward) (core.Message, error) {
	op, err := writeOp(in.Op)
	if err != nil {
		return nil, err
	}
	switch {
	case in.Timeout > uint64(id.MaxMessageAge):
		return nil, fmt.Errorf("the timeout of a forward is %d ns; the limit is %d", in.Timeout, id.MaxMessageAge)
	case op != clientop.OpRestore && len(in.Value) > id.MaxValueBytes:
		return nil, fmt.Errorf("a value has %d bytes; the limit is %d", len(in.Value), id.MaxValueBytes)
	case op == clientop.OpDelete && len(in.Value) > 0:
		return nil, fmt.Errorf("a delete has a value of %d bytes; it must have none", len(in.Value))
	}
	key, err := kvstore.ParseKey(in.Key)
	if err != nil {
		return nil, err
	}
	out := &core.Forward{
		Start:    in.Start,
		BeginBy:  time.Duration(in.BeginBy),
		Timeout:  time.Duration(in.Timeout),
		Attempt:  in.Attempt,
		Op:       op,
		Key:      key,
		Fallback: in.Fallback,
		Counts:   version.Counts(in.Counts),
	}
	if err := types.CheckCounts(out.Counts); err != nil {
		return nil, err
	}
	if err := out.SetArgument(bytesOrNil(in.Value)); err != nil {
		return nil, err
	}
	if in.Context != nil {
		if out.Context, err = clock(in.Context); err != nil {
			return nil, err
		}
	}
	out.Options, err = options(in.Options)
	return out, err
}

// bytesOrNil returns nil for an empty slice, so that there is only one form of it.
func bytesOrNil(b []byte) []byte {
	if len(b) == 0 {
		return nil
	}
	return b
}

func options(in *peerpb.Options) (clientop.Options, error) {
	q, err := quorum(in.GetQuorum())
	if err != nil {
		return clientop.Options{}, err
	}
	if in.GetR() > maxReplicas || in.GetW() > maxReplicas {
		return clientop.Options{}, fmt.Errorf("r is %d and w is %d; the limit is %d", in.GetR(), in.GetW(), maxReplicas)
	}
	out := clientop.Options{R: int(in.GetR()), W: int(in.GetW()), Quorum: q, Overwrite: in.GetOverwrite()}
	if n := len(in.GetWriteId()); n != len(out.WriteID) {
		return clientop.Options{}, fmt.Errorf("the write ID of a forward has %d bytes; it must have %d", n, len(out.WriteID))
	}
	copy(out.WriteID[:], in.GetWriteId())
	out.Expires, out.Previous, out.IfExists = in.GetExpires(), in.GetPrevious(), in.GetIfExists()
	if in.GetAttempt() > version.MaxAttempts {
		return clientop.Options{}, fmt.Errorf("the attempt of a forward is %d; the limit is %d", in.GetAttempt(), version.MaxAttempts)
	}
	out.Attempt = uint8(in.GetAttempt())
	if in.GetHead() {
		out.Fetch = clientop.FetchHead
	}
	if out.Repeat, err = enum(in.GetRepeat(), clientop.RepeatNamed); err != nil {
		return clientop.Options{}, err
	}
	if out.WriteID.IsZero() {
		return clientop.Options{}, errors.New("the write ID of a forward is zero")
	}
	return out, nil
}

func forwarded(m *peerpb.Forwarded) (core.Message, error) {
	in := m.Result
	code, err := code(in.GetCode())
	if err != nil {
		return nil, err
	}
	outcome, err := outcome(in.GetOutcome())
	if err != nil {
		return nil, err
	}
	if in.GetAcknowledged() > maxReplicas || in.GetRequired() > maxReplicas {
		return nil, fmt.Errorf("%d of %d replicas have answered; the limit is %d", in.GetAcknowledged(), in.GetRequired(), maxReplicas)
	}
	if m.Fallbacks > in.GetAcknowledged() {
		return nil, fmt.Errorf("there are %d fallbacks among %d replicas that have answered", m.Fallbacks, in.GetAcknowledged())
	}
	r := clientop.Result{
		Code:         code,
		Outcome:      outcome,
		Acknowledged: int(in.GetAcknowledged()),
		Fallbacks:    int(m.Fallbacks),
		Required:     int(in.GetRequired()),
		Number:       in.GetNumber(),
	}
	if r.Set, err = set(in.GetSet()); err != nil {
		return nil, err
	}
	if len(in.GetContext()) > 0 {
		if r.Context, err = clock(in.GetContext()); err != nil {
			return nil, err
		}
	}
	if len(in.GetFound()) > 0 {
		if r.Found, err = types.DecodeSnapshot(in.GetFound()); err != nil {
			return nil, err
		}
		r.Found.At = in.GetFoundAt()
	}
	return &core.Forwarded{Result: r, Clock: time.Duration(m.Clock)}, nil
}

func pull(in *peerpb.Pull) (core.Message, error) {
	key, err := after(in.After)
	if err != nil {
		return nil, err
	}
	if len(in.Known) > core.MaxKnownKeys {
		return nil, fmt.Errorf("the sender of a pull knows %d keys; the limit is %d", len(in.Known), core.MaxKnownKeys)
	}
	until, untilErr := after(in.Until)
	root, rootErr := rootOf(in.Root)
	layout := ring.Name{Number: in.LayoutNumber, Digest: in.LayoutDigest}
	return &core.Pull{Layout: layout, After: key, Known: in.Known, Until: until, Hints: in.Hints, Root: root}, cmp.Or(untilErr, rootErr)
}

func pullReply(in *peerpb.PullReply) (core.Message, error) {
	through, throughErr := after(in.Through)
	all, itemsErr := items(in.Items)
	return &core.PullReply{Items: all, Done: in.Done, Through: through, Unfilled: in.Unfilled, Kept: in.Kept, Pause: time.Duration(in.Pause)}, cmp.Or(throughErr, itemsErr)
}

func slice(in *peerpb.Slice) (core.Message, error) {
	if n := len(in.GetItems()); n < 1 || n > clientop.MaxSliceKeys {
		return nil, fmt.Errorf("a slice has %d keys; 1 to %d are allowed", n, clientop.MaxSliceKeys)
	}
	all, err := items(in.Items)
	return &core.Slice{Items: all}, err
}

// each converts the elements of a list, and stops at the first error. It returns nil for an empty
// list. convert gets the number of the element, from 1.
func each[I, O any](in []I, convert func(n int, element I) (O, error)) (out []O, err error) {
	if len(in) > 0 {
		out = make([]O, len(in))
	}
	for i := range in {
		if out[i], err = convert(i+1, in[i]); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func items(in []*peerpb.Item) ([]clientop.Item, error) {
	return each(in, func(n int, item *peerpb.Item) (clientop.Item, error) {
		key, keyErr := kvstore.ParseKey(item.Key)
		s, setErr := set(item.Set)
		if err := cmp.Or(keyErr, setErr); err != nil {
			return clientop.Item{}, fmt.Errorf("item %d of %d: %w", n, len(in), err)
		}
		return clientop.Item{Key: key, Set: s}, nil
	})
}

func gossip(in *peerpb.GossipState) (core.Message, error) {
	s, err := state(in)
	return &core.Gossip{State: s}, err
}

func gossipReply(in *peerpb.GossipState) (core.Message, error) {
	s, err := state(in)
	return &core.GossipReply{State: s}, err
}

func state(in *peerpb.GossipState) (core.GossipState, error) {
	if n := len(in.GetSources()); n > core.MaxSources {
		return core.GossipState{}, fmt.Errorf("there are %d sources; the limit is %d", n, core.MaxSources)
	}
	members, membersErr := each(in.GetMembers(), func(_ int, m *peerpb.Member) (core.Member, error) { return memberOf(m) })
	live, layoutsErr := layouts(in)
	digest, digestErr := digestOf(in)
	wanted, wantsErr := wants(in)
	line, lineErr := decision.DecodeLine(in.GetLine())
	out := core.GossipState{
		Cluster: in.GetCluster(), Format: core.Format(in.GetFormat()), DiskStamp: in.GetDiskStamp(), Remembers: in.GetRemembers(),
		Unverified: in.GetUnverified(),
		Sources:    slices.Clone(in.GetSources()), Vouches: in.GetVouches(),
		Voted: in.GetVoted(), Wall: in.GetWall(),
		Members: members, Layouts: live, Digest: digest, Wants: wanted, Line: line,
	}
	err := cmp.Or(membersErr, layoutsErr, digestErr, wantsErr, lineErr, datacentreOf(in, &out), decisionsOf(in, &out))
	return out, err
}

// datacentreOf decodes what a gossip message says about the datacentres of a divided cluster.
func datacentreOf(in *peerpb.GossipState, out *core.GossipState) (err error) {
	out.DatacentreID = in.GetSite()
	if err := checkText("site", out.DatacentreID, 0, ring.MaxZoneBytes); err != nil {
		return err
	}
	if n := len(in.GetSites()); n > decision.MaxDatacentres {
		return fmt.Errorf("there are %d sites; the limit is %d", n, decision.MaxDatacentres)
	}
	for _, s := range in.GetSites() {
		v := core.DatacentreVersion{ID: s.GetName(), Decided: s.GetDecided()}
		if err := checkText("site", v.ID, 0, ring.MaxZoneBytes); err != nil {
			return err
		}
		if v.Stamp, err = stamp(s.GetNumber(), s.GetDigest(), s.GetPhase()); err != nil {
			return err
		}
		if v.Line, err = decision.DecodeLine(s.GetLine()); err != nil {
			return err
		}
		out.Datacentres = append(out.Datacentres, v)
	}
	return nil
}

// layouts decodes the live layouts. There are at most two, and the older one comes first.
func layouts(in *peerpb.GossipState) (core.LayoutState, error) {
	p, err := phase(in.GetPhase())
	if err != nil {
		return core.LayoutState{}, err
	}
	if n := len(in.GetLayouts()); n > 2 {
		return core.LayoutState{}, fmt.Errorf("there are %d live layouts; the limit is 2", n)
	}
	out := core.LayoutState{Phase: p}
	for _, b := range in.GetLayouts() {
		l, err := ring.DecodeLayout(b)
		if err != nil {
			return core.LayoutState{}, err
		}
		if n := len(out.Live); n > 0 && out.Live[n-1].Name().Compare(l.Name()) >= 0 {
			return core.LayoutState{}, fmt.Errorf("layout %s does not follow %s", l.Name(), out.Live[n-1].Name())
		}
		out.Live = append(out.Live, l)
	}
	return out, nil
}

func memberOf(in *peerpb.Member) (core.Member, error) {
	node, err := id.ParseNode(in.Id)
	if err != nil {
		return core.Member{}, err
	}
	if err := checkMember(in); err != nil {
		return core.Member{}, fmt.Errorf("member %s: %w", node, err)
	}
	st, stateErr := memberState(in.State)
	adopted, stampErr := stamp(in.LayoutNumber, in.LayoutDigest, in.Phase)
	progress, fillErr := fillOf(in.Fill)
	undelivered, hintsErr := core.DecodeUndelivered(in.Undelivered)
	return core.Member{
		ID:          node,
		Addr:        in.Addr,
		Zone:        in.Zone,
		Datacentre:  in.Datacentre,
		HomeID:      in.Site,
		Weight:      in.Weight,
		Instance:    in.Instance,
		Start:       in.Start,
		Incarnation: in.Incarnation,
		Heartbeat:   in.Heartbeat,
		Changed:     in.Changed,
		Delivered:   in.Delivered,
		Stopped:     in.Stopped,
		DiskHangs:   in.DiskHangs,
		DiskFull:    in.DiskFull,
		CacheLimits: in.CacheLimits,
		IP:          in.Ip,
		AcceptsLoss: in.AcceptsLoss,
		Renewed:     in.Renewed,
		Copied:      in.Copied,
		Lag:         core.Lag{Keys: in.Lacks, Comparing: in.Comparing},
		Fill:        progress,
		Compared:    in.Compared,
		Undelivered: undelivered,
		LostHints:   in.LostHints,
		Redis:       offerOf(in),
		State:       st,
		Stamp:       adopted,
		Synced:      ring.Name{Number: in.SyncedNumber, Digest: in.SyncedDigest},

		RedisDatabase0: decision.Meaning(min(in.RedisDatabase0, kvstore.MaxDatabase)),
	}, cmp.Or(stateErr, stampErr, fillErr, hintsErr)
}

func offerOf(in *peerpb.Member) core.RedisOffer {
	return core.RedisOffer{
		Addr: in.RedisAddr, Readiness: core.Readiness(in.RedisReadiness), SentinelUsed: in.SentinelUsed,
		SentinelAddr: in.SentinelAddr, Claim: in.SentinelClaim, Recovering: in.RedisRecovering,
	}
}

// fillOf decodes the progress of a new disk. in may be nil.
func fillOf(in *peerpb.Fill) (core.Fill, error) {
	f := core.Fill{
		Partitions: in.GetPartitions(), Left: in.GetLeft(), Bytes: in.GetBytes(), BytesLeft: in.GetBytesLeft(), Rate: in.GetRate(),
		Incomplete: in.GetIncomplete(), WaitsFor: id.Node(in.GetWaitsFor()), Kept: core.KeptState(in.GetKept()),
	}
	return f, f.Check()
}

// checkMember checks the configured values of a member. If they were invalid, package ring
// could not plan a layout.
func checkMember(in *peerpb.Member) error {
	err := cmp.Or(
		checkText("address", in.Addr, 1, MaxAddrBytes),
		checkText("address for Redis", in.RedisAddr, 0, MaxAddrBytes),
		checkText("address for Sentinel", in.SentinelAddr, 0, MaxAddrBytes),
		checkText("list of cache limits", in.CacheLimits, 0, core.MaxCacheLimitsBytes),
		checkText("IP address", in.Ip, 0, MaxAddrBytes),
		checkText("zone", in.Zone, 0, ring.MaxZoneBytes),
		checkText("datacentre", in.Datacentre, 0, ring.MaxZoneBytes),
		checkText("site", in.Site, 0, ring.MaxZoneBytes))
	if err == nil && in.Weight == 0 {
		return fmt.Errorf("the weight is 0; it must be between 1 and %d", uint32(math.MaxUint32))
	}
	return err
}

// checkText checks the length and the encoding of a text.
func checkText(what, s string, shortest, longest int) error {
	if len(s) < shortest || len(s) > longest {
		return fmt.Errorf("the %s has %d bytes; it must have %d to %d", what, len(s), shortest, longest)
	}
	if !utf8.ValidString(s) {
		return fmt.Errorf("the %s %q is not valid UTF-8", what, s)
	}
	return nil
}
