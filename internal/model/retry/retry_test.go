package retry

import (
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/version"
)

func clockOf(seq uint64) version.Clock {
	return version.DotClock(version.Dot{Actor: version.Actor{Node: "a", Epoch: version.Epoch{Start: 1, Seq: seq}}, Counter: 1})
}

func TestSeries(t *testing.T) {
	var s Series
	s.NotExecuted(s.Send(time.Second))
	first := s.Send(2 * time.Second)
	if first != 1 || s.QuietAt != 2*time.Second {
		t.Fatalf("after a refusal the attempt is %d, and may begin until %v", first, s.QuietAt)
	}
	second := s.Send(3 * time.Second)
	s.Ended(first)
	if s.Accepts(first) || s.QuietAt != 3*time.Second {
		t.Errorf("the answer to the first attempt ends the second one: %+v", s)
	}
	s.NotExecuted(second)
	if !s.Accepts(first) || s.QuietAt != 0 {
		t.Errorf("a refused attempt still counts: %+v", s)
	}
}

func TestDeleteWithContextCancelsOnlyFailedWrites(t *testing.T) {
	failed, retried := version.WriteID{1}, version.WriteID{2}
	r := Receipt{}.After(Write{Abandoned: failed}).After(Write{Acknowledged: true, Context: clockOf(1), Abandoned: retried})
	if c := r.ForDelete(); c.Len() != 0 || !c.Cancels(failed, 9) || c.Cancels(retried, 0) {
		t.Errorf("a delete gets %v", c)
	}
	if c := r.ForOverwrite(); !c.Dominates(clockOf(1)) || !c.Cancels(failed, 9) || !c.Cancels(retried, 0) {
		t.Errorf("an overwrite gets %v", c)
	}
}

func TestOverwriteShortensReceipt(t *testing.T) {
	r := Receipt{}.After(Write{Abandoned: version.WriteID{1}}).After(Write{Acknowledged: true, Context: clockOf(1)})
	overwrite := Write{Acknowledged: true, Overwrites: true, Context: clockOf(2)}
	if r = r.After(overwrite); r.Len() != 2 || !r.HasAbandoned() {
		t.Errorf("the receipt is %v; want the new context and the cut", r.ForOverwrite())
	}
	overwrite.At = int64(keepCutsFor)
	if c := r.After(overwrite).ForOverwrite(); !c.Equal(clockOf(2)) {
		t.Errorf("the receipt is %v; want only the new context", c)
	}
}

func TestTokensAreBounded(t *testing.T) {
	var r Receipt
	for n := range uint64(250) {
		r = r.After(Write{Acknowledged: n%2 == 0, Context: clockOf(n + 1), Abandoned: version.WriteID{1, byte(n)}, At: int64(n)})
		token := r.Token()
		parsed, err := ParseToken(token, 0)
		if err != nil || len(token) > MaxToken || !parsed.ForOverwrite().Cancels(version.WriteID{1, byte(n)}, 0) {
			t.Fatalf("after %d writes the token has %d characters, and gives %v, %v", n+1, len(token), parsed.ForOverwrite(), err)
		}
	}
}

func TestParseToken(t *testing.T) {
	w := version.WriteID{7}
	if r, err := ParseToken(w.String(), 1); err != nil || !r.ForDelete().Cancels(w, 0) {
		t.Errorf("the ID of a write gives %v, %v", r.ForDelete(), err)
	}
	valid := Receipt{}.After(Write{Acknowledged: true, Context: clockOf(1)}).Token()
	for _, token := range []string{"", "!", valid[:len(valid)-2], valid + "AAAA", strings.Repeat("A", MaxToken+4)} {
		if _, err := ParseToken(token, 1); err == nil {
			t.Errorf("the token %.40q is accepted", token)
		}
	}
}
