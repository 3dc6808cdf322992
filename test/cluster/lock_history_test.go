//go:build long

package cluster

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// lockTTL is the time after which a lock expires unless its holder releases it.
	lockTTL = 500 * time.Millisecond
	// lockClockError is how far the clock of the test and those of the nodes on this machine may drift apart in a TTL.
	lockClockError = 10 * time.Millisecond
)

// writeResult is what a caller knows about its conditional write.
type writeResult string

const (
	writeWon     writeResult = "won"
	writeLost    writeResult = "lost"        // its condition did not hold
	writeRefused writeResult = "not written" // it failed without effect
	writeUnknown writeResult = "unknown"     // it may take effect, also after the call has returned
)

// lockCall is a conditional write. Its times count from the start of the test.
type lockCall struct {
	start, end time.Duration
	result     writeResult
	failure    error // the kind of its error, if it has neither won nor lost
}

func (c lockCall) mayHaveEffect() bool { return c.result == writeWon || c.result == writeUnknown }

func (c lockCall) String() string { return fmt.Sprintf("%v to %v, %s", c.start, c.end, c.outcome()) }

func (c lockCall) outcome() string {
	if c.failure != nil {
		return fmt.Sprintf("%s (%v)", c.result, c.failure)
	}
	return string(c.result)
}

// lockTry is a try to take a lock, and its release if the try has won.
type lockTry struct {
	name    string // the value that it puts, which no other try has
	take    lockCall
	release lockCall // zero if the holder has let the lock expire by itself
	// holder and token are the value and the version of the lock: its own if the try has won. Otherwise they are what its
	// caller has read afterwards, or zero.
	holder string
	token  uint64
}

func (a *lockTry) String() string {
	text := fmt.Sprintf("%s (token %d; taken %v", a.name, a.token, a.take)
	if a.release.result != "" {
		text += fmt.Sprint("; released ", a.release)
	}
	return text + ")"
}

// earliestExpiry returns the time before which the TTL cannot expire. It begins when a node gets the request.
func (a *lockTry) earliestExpiry() time.Duration { return a.take.start + lockTTL - lockClockError }

// heldUntil returns the time before which a try that has won has certainly not given up the lock.
func (a *lockTry) heldUntil() time.Duration {
	switch a.release.result {
	case writeWon: // so the lock had not expired
		return a.release.start
	case writeUnknown:
		return min(a.release.start, a.earliestExpiry())
	default:
		return a.earliestExpiry()
	}
}

// checkLock returns the first violation in all tries for one lock. A try whose outcome is unknown holds nothing, because
// its caller does not use the lock, but others may find its value there.
func checkLock(tries []*lockTry) error {
	return cmp.Or(checkTokens(tries), checkHolders(tries))
}

// checkTokens checks that each token in an answer belongs to one try, that no try has two, and that this try may have had an
// effect.
func checkTokens(tries []*lockTry) error {
	named := map[string]*lockTry{}
	for _, a := range tries {
		named[a.name] = a
	}
	holders, tokens := map[uint64]string{}, map[string]uint64{}
	for _, a := range tries {
		if a.holder == "" {
			continue
		}
		switch holder := named[a.holder]; {
		case holder == nil || a.token == 0:
			return fmt.Errorf("%v has found the value %q, which nobody has put with this token", a, a.holder)
		case !holder.take.mayHaveEffect():
			return fmt.Errorf("%v has failed, but %v has found its value", holder, a)
		case cmp.Or(holders[a.token], a.holder) != a.holder:
			return fmt.Errorf("the token %d occurs twice: for %v and %v", a.token, named[holders[a.token]], holder)
		case cmp.Or(tokens[a.holder], a.token) != a.token:
			return fmt.Errorf("%v has taken effect twice, with the tokens %d and %d", holder, tokens[a.holder], a.token)
		}
		holders[a.token], tokens[a.holder] = a.holder, a.token
	}
	return nil
}

// checkHolders checks the tries that have won as a fenced resource sees them, in the order of their tokens: none may have
// got its answer before one with a lower token had begun, or while that one held the lock.
func checkHolders(tries []*lockTry) error {
	won := slices.DeleteFunc(slices.Clone(tries), func(a *lockTry) bool { return a.take.result != writeWon })
	if len(won) == 0 {
		return errors.New("nobody has taken the lock")
	}
	slices.SortFunc(won, func(a, b *lockTry) int { return cmp.Compare(a.token, b.token) })
	var last *lockTry // of those with lower tokens, the one that has held the lock until the latest time
	for _, a := range won {
		switch {
		case a.release.result == writeLost && a.release.end < a.earliestExpiry():
			return fmt.Errorf("%v has lost the lock before its end", a)
		case last != nil && a.take.end < last.take.start:
			return fmt.Errorf("tokens do not grow: %v is followed by %v", a, last)
		case last != nil && a.take.end < last.heldUntil():
			return fmt.Errorf("two holders: %v has got the lock before %v gave it up", a, last)
		case last == nil || a.heldUntil() > last.heldUntil():
			last = a
		}
	}
	return nil
}

// countResults says how many writes of some tries had each result.
func countResults(tries []*lockTry) string {
	counts := map[string]int{}
	for _, a := range tries {
		counts["takes "+a.take.outcome()]++
		if a.take.result == writeWon {
			counts["releases "+cmp.Or(a.release.outcome(), "left out")]++
		}
	}
	var parts []string
	for _, what := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprint(what, ": ", counts[what]))
	}
	return strings.Join(parts, ", ")
}

func TestLockCheckFindsViolations(t *testing.T) {
	t.Parallel()
	call := func(start, end time.Duration, r writeResult) lockCall {
		return lockCall{start: start * time.Millisecond, end: end * time.Millisecond, result: r}
	}
	won := func(name string, token uint64, start time.Duration, release lockCall) *lockTry {
		return &lockTry{name: name, take: call(start, start+10, writeWon), release: release, holder: name, token: token}
	}
	failed := func(name string, r writeResult) *lockTry { return &lockTry{name: name, take: call(0, 10, r)} }
	found := func(name, holder string, token uint64) *lockTry {
		return &lockTry{name: name, take: call(20, 30, writeLost), holder: holder, token: token}
	}
	var kept lockCall
	for name, c := range map[string]struct {
		tries []*lockTry
		want  string // in the error; empty if the history is correct
	}{
		"after a release":            {[]*lockTry{won("a", 1, 0, call(20, 90, writeWon)), won("b", 2, 15, kept)}, ""},
		"after an unknown release":   {[]*lockTry{won("a", 1, 0, call(20, 30, writeUnknown)), won("b", 2, 40, kept)}, ""},
		"after the end":              {[]*lockTry{won("a", 1, 0, call(600, 610, writeLost)), won("b", 2, 500, kept)}, ""},
		"unknown take has an effect": {[]*lockTry{failed("a", writeUnknown), found("b", "a", 1), won("c", 2, 600, kept)}, ""},
		"unknown take has none":      {[]*lockTry{failed("a", writeUnknown), won("b", 1, 20, kept)}, ""},
		"before the release":         {[]*lockTry{won("a", 1, 0, call(50, 60, writeWon)), won("b", 2, 20, kept)}, "two holders"},
		"before an unknown release":  {[]*lockTry{won("a", 1, 0, call(50, 60, writeUnknown)), won("b", 2, 20, kept)}, "two holders"},
		"after a refused release":    {[]*lockTry{won("a", 1, 0, call(20, 30, writeRefused)), won("b", 2, 40, kept)}, "two holders"},
		"before the end":             {[]*lockTry{won("a", 1, 0, kept), won("b", 2, 400, kept)}, "two holders"},
		"release of a later lock":    {[]*lockTry{won("a", 1, 0, call(700, 710, writeWon)), won("b", 2, 600, kept)}, "two holders"},
		"lock is gone":               {[]*lockTry{won("a", 1, 0, call(20, 30, writeLost))}, "before its end"},
		"lower token":                {[]*lockTry{won("a", 2, 0, kept), won("b", 1, 600, kept)}, "do not grow"},
		"same token":                 {[]*lockTry{won("a", 1, 0, kept), won("b", 1, 600, kept)}, "occurs twice"},
		"repeated take":              {[]*lockTry{won("a", 1, 0, kept), found("b", "a", 2)}, "taken effect twice"},
		"refused take has an effect": {[]*lockTry{failed("a", writeRefused), found("b", "a", 1)}, "has failed"},
		"take loses against itself":  {[]*lockTry{found("a", "a", 1)}, "has failed"},
		"value of nobody":            {[]*lockTry{found("a", "x", 1)}, "nobody has put"},
		"no holder":                  {[]*lockTry{failed("a", writeUnknown)}, "nobody has taken"},
	} {
		err := checkLock(c.tries)
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: the check returns %v, want %q", name, err, c.want)
		}
	}
}
