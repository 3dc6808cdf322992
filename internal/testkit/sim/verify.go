package sim

import "github.com/dynamo-kv/dynamo/internal/testkit/audit"

// trial is one run of a check, with some of the excuses.
type trial struct {
	allowed, used [excuseCount]bool
	violations    []Violation
}

// verify runs a check that may need excuses, and must have no other effect than to report violations. If it fails without excuses and
// passes with all, verify counts a smallest set with which it passes. So a run would also pass without all that it has not counted.
func (w *facts) verify(check func()) {
	if w.trial != nil {
		check()
		return
	}
	var allowed [excuseCount]bool
	if len(w.try(allowed, check).violations) == 0 {
		return
	}
	for e := range allowed {
		allowed[e] = true
	}
	last := w.try(allowed, check)
	for _, v := range last.violations {
		w.addViolation(v)
	}
	for e := excuseCount - 1; e >= 0 && len(last.violations) == 0; e-- {
		allowed[e] = false
		if !last.used[e] {
			continue
		}
		if next := w.try(allowed, check); len(next.violations) == 0 {
			last = next
		} else {
			allowed[e] = true
			w.report.Stats.Excuses[e]++
			w.trace.printf(w.now, "EXCUSED by %s: %v", excuses()[e].name, next.violations[0])
		}
	}
}

func (w *facts) try(allowed [excuseCount]bool, check func()) *trial {
	w.trial = &trial{allowed: allowed}
	defer func() { w.trial = nil }()
	check()
	return w.trial
}

// excusedIf reports whether an excuse applies and is allowed. Only a check that verify runs may call it.
func (w *facts) excusedIf(applies bool, e excuse) bool {
	if !w.trial.allowed[e] || !applies {
		return false
	}
	w.trial.used[e] = true
	return true
}

// without returns mints without those for which there is an excuse, if that is allowed.
func (w *facts) without(mints, excused audit.Set, e excuse) audit.Set {
	if w.excusedIf(!excused.IsEmpty(), e) {
		return mints.Minus(excused)
	}
	return mints
}

// failUnless reports a violation, unless an excuse applies.
func (w *facts) failUnless(applies bool, e excuse, checker, format string, args ...any) {
	w.verify(func() {
		if !w.excusedIf(applies, e) {
			w.fail(checker, format, args...)
		}
	})
}
