package usermodel

import (
	"fmt"
	"slices"
)

// Problem is a broken promise.
type Problem struct {
	Promise string // "no phantom", "counts once", "stays gone" or "not lost"
	Write   int    // index of the write whose item is wrong; -1: there is none
	Detail  string
}

// verdicts judges one read.
type verdicts struct {
	*History
	read *Read
}

// Check returns what is wrong with a read.
func (h *History) Check(r *Read) (problems []Problem) {
	v := verdicts{h, r}
	for _, f := range r.Fields {
		if r.asksFor(f.Name) && (f.Number == 0 || f.Number&^v.writtenDigits(f.Name) != 0) {
			problems = append(problems, Problem{"no phantom", -1, fmt.Sprintf("no client has written %d to %q", f.Number, f.Name)})
		}
	}
	h.Any(func(i int, w *Write) bool {
		for _, item := range w.Adds {
			if promise, what := v.judge(i, item); promise != "" {
				problems = append(problems, Problem{promise, i, fmt.Sprintf("%d in %q of write %d %s", Number(item.Digit), item.Field, w.Number, what)})
			}
		}
		return false
	})
	return problems
}

// asksFor reports whether the read says anything about a field. A value has the field "".
func (r *Read) asksFor(field string) bool {
	return r.OnlyField == "" || field == "" || field == r.OnlyField
}

// judge returns the promise that the read breaks for an item of write i, or "".
func (v verdicts) judge(i int, item Item) (promise, what string) {
	switch times := v.timesShown(v.Writes[i].Type, item); {
	case !v.read.asksFor(item.Field):
	case times > 1:
		return "counts once", fmt.Sprintf("counts %d times", times)
	case times == 1 && v.mustBeGone(item):
		return "stays gone", "is read, although it was removed or has expired"
	case times == 0 && v.mustBeThere(i, item):
		return "not lost", "is missing, although it was not removed and has not expired"
	}
	return "", ""
}

// writtenDigits returns the bits of all digits that clients may have written to a field.
func (v verdicts) writtenDigits(field string) (bits int64) {
	v.Any(func(_ int, w *Write) bool {
		for _, item := range w.Adds {
			if w.Type == v.read.Type && item.Field == field {
				bits |= 3 * Number(item.Digit)
			}
		}
		return false
	})
	return bits
}

// timesShown returns how often the read has an item.
func (v verdicts) timesShown(typ Type, item Item) (times int64) {
	for _, f := range v.read.Fields {
		if typ == v.read.Type && f.Name == item.Field {
			times = max(times, f.Number>>(2*item.Digit)&3)
		}
	}
	return times
}

// shows reports whether the read has an increment in a field, or otherwise a number that was put there.
func (v verdicts) shows(field string, increment bool) bool {
	return v.Any(func(_ int, w *Write) bool {
		return slices.ContainsFunc(w.Adds, func(item Item) bool {
			return item.Field == field && item.Increment == increment && v.timesShown(w.Type, item) > 0
		})
	})
}
