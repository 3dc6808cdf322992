package coordinator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

// effects describes what the coordinator has done since the last call, and what it is doing.
func (s *scenario) effects() string {
	var text strings.Builder
	for _, e := range s.sent {
		if !e.Reply {
			s.questions[e.To] = append(s.questions[e.To], e)
		}
		if m, ok := e.Msg.(*core.Forwarded); ok {
			s.context = m.Result.Context
		}
		fmt.Fprintf(&text, "to %s: %s\n", e.To, s.showMessage(e.Msg))
	}
	for _, r := range s.replies {
		s.context = r.Result.Context
		fmt.Fprintf(&text, "to the client: %s\n", s.showResult(r.Request.Op, r.Result))
	}
	s.sent, s.replies = nil, nil
	var tasks []string
	for _, r := range s.slots {
		if r.isRunning() {
			tasks = append(tasks, strings.TrimPrefix(fmt.Sprintf("%T", r.task), "*coordinator."))
		}
	}
	fmt.Fprintf(&text, "[%s]", cmp.Or(strings.Join(tasks, ", "), "no request"))
	for _, m := range s.layouts[len(s.layouts)-1].Members() {
		if len(tasks) == 0 && slices.ContainsFunc(s.hintOwners(s.key), func(o clientop.HintOwner) bool { return o.Node == m.ID && o.Since != 0 }) {
			fmt.Fprintf(&text, "\na will send the key to %s later", m.ID)
		}
	}
	return text.String()
}

// show describes what a place has, or the client.
func (s *scenario) show(place string) string {
	if place == "client" {
		return "the client has the context " + showClock(s.context)
	}
	set := s.stored(place)
	return fmt.Sprintf("%s: %s, clock %s", place, s.showSet(set), showClock(set.Clock))
}

func (s *scenario) showMessage(m core.Message) string {
	switch m := m.(type) {
	case *core.Apply:
		return "store " + s.showSet(m.Set)
	case *core.Hint:
		return fmt.Sprintf("keep %s for %s", s.showSet(m.Set), m.Owner)
	case *core.Forward:
		return fmt.Sprintf("execute the %v", m.Op)
	case *core.Forwarded:
		return s.showResult(clientop.OpPut, m.Result)
	case *core.Refused:
		return fmt.Sprintf("attempt %d is refused as %v; a's monotonic clock shows %v", m.Attempt, m.Why, m.Clock)
	case *core.Read:
		if m.Hints {
			return "read your hints"
		}
		return "read"
	}
	return fmt.Sprintf("%T", m)
}

func (s *scenario) showResult(op clientop.Op, r clientop.Result) string {
	what := r.Outcome.String()
	switch {
	case op == clientop.OpGet:
		what = s.showSet(r.Set)
	case r.Found != nil && r.Found.Type == types.None:
		what += ", it has found nothing"
	case r.Found != nil:
		what += ", it has found " + string(r.Found.Fields[0].Value)
	case op == clientop.OpUpdate && r.Code == contract.CodeOK && r.Number != 0:
		what += fmt.Sprintf(", the counter is %d", r.Number)
	case !r.Set.IsEmpty():
		what += ", it has replaced " + s.showSet(r.Set)
	}
	text := fmt.Sprintf("%v, %s, %d of %d votes", r.Code, what, r.Acknowledged, r.Required)
	if r.Fallbacks > 0 {
		text += fmt.Sprintf(", %d of them by fallbacks", r.Fallbacks)
	}
	return text
}

// othersWall returns what the wall clocks of the other nodes show.
func (s *scenario) othersWall() time.Duration { return s.now.Wall - s.Coordinator.view.Clock.Offset }

func (s *scenario) showSet(set version.Siblings) string {
	if set.HasCounts() {
		if _, fields := types.Read(set, int64(s.othersWall())); len(fields) > 0 {
			return fmt.Sprintf("{%s}", fields[0].Value)
		}
		return "{deleted counter}"
	}
	var values []string
	for _, v := range set.Versions {
		text := cmp.Or(string(v.Data), "tombstone")
		if v.Expires != 0 {
			text += fmt.Sprintf("(ttl %v)", time.Duration(v.Expires)-s.othersWall())
		}
		values = append(values, text)
	}
	return "{" + strings.Join(values, " ") + "}"
}

func showClock(c version.Clock) string {
	var dots []string
	for _, d := range slices.Concat(c.Vector(), c.Dots()) {
		dots = append(dots, fmt.Sprint(d.Actor.Node, d.Counter))
	}
	return fmt.Sprint(dots)
}
