package audit

import (
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/types"
)

// ended is the end of a key that has passed when the cases below are judged.
const ended = 100 * time.Second

func seen(changes ...int) (s Set) {
	for _, i := range changes {
		s.Add(i)
	}
	return s
}

// sequence returns changes that clients have made one after the other, each with an answer, and each with all earlier
// ones found.
func sequence(changes ...Change) (all []*Change) {
	var before Set
	for i := range changes {
		c := &changes[i]
		c.Number, c.Outcome = i, Done
		c.Began, c.Ended = time.Duration(i+1)*time.Second, time.Duration(i+1)*time.Second+time.Millisecond
		if !c.OnlySeen {
			c.Seen = before.Clone()
		}
		before.Add(i)
		all = append(all, c)
	}
	return all
}

func text(n ...int64) (fields []types.Field) {
	for _, n := range n {
		fields = append(fields, types.Field{Value: strconv.AppendInt(nil, n, 10)})
	}
	return fields
}

func members(names ...string) (fields []types.Field) {
	for _, name := range names {
		fields = append(fields, types.Field{Name: []byte(name)})
	}
	return fields
}

func TestJudge(t *testing.T) {
	put := func(digit int) Change {
		return Change{Type: types.Value, Adds: []Item{{Digit: digit}}, All: true, SetsEnd: true}
	}
	blind := func(digit int) Change { c := put(digit); c.OnlySeen = true; return c }
	add := func(digit int) Change { return Change{Type: types.Value, Adds: []Item{{Digit: digit, Sum: true}}} }
	member := func(name string) Change { return Change{Type: types.Set, Adds: []Item{{Field: name, Digit: -1}}} }
	remove := func(names ...string) Change { return Change{Fields: names, All: len(names) == 0} }
	expire := func(at time.Duration) Change { return Change{SetsEnd: true, End: at} }
	for name, tt := range map[string]struct {
		changes []*Change
		typ     types.Type
		fields  []types.Field
		broken  []string
	}{
		"increments count once":             {sequence(add(0), add(1)), types.Value, text(5), nil},
		"an increment is missing":           {sequence(add(0), add(1)), types.Value, text(4), []string{"not lost"}},
		"an increment counts twice":         {sequence(add(0), add(1)), types.Value, text(6), []string{"counts once"}},
		"a put replaces increments":         {sequence(add(0), put(1)), types.Value, text(4), nil},
		"an increment stays after a put":    {sequence(add(0), put(1)), types.Value, text(5), []string{"stays gone"}},
		"an old value stays beside another": {sequence(put(0), put(1)), types.Value, text(1, 4), []string{"stays gone"}},
		"values without contexts":           {sequence(blind(0), blind(1)), types.Value, text(1, 4), nil},
		"a sibling is missing":              {sequence(blind(0), blind(1)), types.Value, text(4), []string{"not lost"}},
		"a removed member":                  {sequence(member("a"), member("b"), remove("a")), types.Set, members("b"), nil},
		"a removed member is back":          {sequence(member("a"), member("b"), remove("a")), types.Set, members("a", "b"), []string{"stays gone"}},
		"a member is added again":           {sequence(member("a"), remove("a"), member("a")), types.Set, members("a"), nil},
		"a new member is missing":           {sequence(member("a"), remove(), member("a")), types.None, nil, []string{"not lost"}},
		"a deleted set is back":             {sequence(member("a"), remove()), types.Set, members("a"), []string{"stays gone"}},
		"an end has passed":                 {sequence(member("a"), expire(ended)), types.None, nil, nil},
		"a member outlives the end":         {sequence(member("a"), expire(ended)), types.Set, members("a"), []string{"stays gone"}},
		"a share joins a concurrent put":    {sequence(add(0), expire(ended), blind(1), add(2)), types.Value, text(21), nil},
		"a count outlives the end":          {sequence(add(0), expire(ended), blind(1)), types.Value, text(5), []string{"stays gone"}},
		"a new life has an old end":         {sequence(member("a"), expire(ended), remove(), member("b")), types.None, nil, []string{"not lost"}},
		"a later member ends too":           {sequence(member("a"), expire(ended), member("b")), types.None, nil, nil},
		"a hidden value is removed":         {sequence(member("a"), blind(0), remove("a")), types.None, nil, nil},
		"a value after a set is missing":    {sequence(member("a"), put(0), remove("a")), types.None, nil, []string{"not lost"}},
		"an end was removed":                {sequence(add(0), expire(ended), expire(0), add(1)), types.Value, text(5), nil},
		"a removed end counts":              {sequence(add(0), expire(ended), expire(0), add(1)), types.None, nil, []string{"not lost"}},
	} {
		t.Run(name, func(t *testing.T) {
			j := Judge{Changes: tt.changes, ClockError: time.Second}
			var certain Set
			for i := range tt.changes {
				certain.Add(i)
			}
			var got []string
			for _, p := range j.Check(ended+time.Hour, certain, tt.typ, tt.fields) {
				got = append(got, p.Promise)
			}
			if slices.Sort(got); !slices.Equal(slices.Compact(got), tt.broken) {
				t.Errorf("broken are %q, want %q", got, tt.broken)
			}
		})
	}
}

// A set is to end, and a cut hides a later end from the removal of a member.
func TestJudgeHiddenEnd(t *testing.T) {
	for began, broken := range map[time.Duration]bool{ended / 2: true, 2 * ended: false} {
		changes := sequence(
			Change{Type: types.Set, Adds: []Item{{Field: "a", Digit: -1}}},
			Change{SetsEnd: true, End: ended}, Change{SetsEnd: true}, Change{Fields: []string{"a"}})
		changes[3].Began, changes[3].Ended, changes[3].Seen = began, began+time.Millisecond, seen(0, 1)
		j := Judge{Changes: changes, ClockError: time.Second}
		if p := j.Check(time.Hour, seen(0, 1, 2, 3), types.Set, members("a")); len(p) > 0 != broken {
			t.Errorf("the member stays after a removal at %v: %v", began, p)
		}
	}
}

// A counter is to end. One side of a cut removes the end, and the other one counts. The increment may only be missing if its data
// was dropped there, and the first side has no copy.
func TestJudgeAdditionBesideAHiddenEnd(t *testing.T) {
	for name, tt := range map[string]struct {
		droppedWithout, seenByRemoval Set
		missing                       int
	}{
		"it was not dropped":        {nil, seen(0, 1), 1},
		"it was dropped":            {seen(3), seen(0, 1), 0},
		"the first side has it":     {seen(3), seen(0, 1, 2), 1},
		"another change was hidden": {seen(1), seen(0, 1), 1},
	} {
		changes := sequence(Change{Type: types.Value, Adds: []Item{{}}, All: true, SetsEnd: true}, Change{SetsEnd: true, End: ended},
			Change{Type: types.Value, Adds: []Item{{Digit: 1, Sum: true}}}, Change{SetsEnd: true})
		changes[2].DroppedWithout, changes[3].Seen = tt.droppedWithout, tt.seenByRemoval
		j := Judge{Changes: changes, ClockError: time.Second}
		if p := j.Check(time.Hour, seen(0, 1, 2, 3), types.Value, text(1)); len(p) != tt.missing {
			t.Errorf("%s: %v", name, p)
		}
	}
}

// Writes at the same time need not have found each other.
func TestJudgeConcurrentWrites(t *testing.T) {
	changes := sequence(Change{Type: types.Set, Adds: []Item{{Field: "a", Digit: -1}}}, Change{All: true})
	changes[1].Began, changes[1].Seen = 0, nil
	j := Judge{Changes: changes, ClockError: time.Second}
	for _, fields := range [][]types.Field{nil, members("a")} {
		if p := j.Check(time.Hour, seen(0, 1), types.Set, fields); len(p) > 0 {
			t.Error(p)
		}
	}
	changes[0].Outcome = NotWritten
	if p := j.Check(time.Hour, seen(0, 1), types.Set, members("a")); len(p) != 1 || p[0].Promise != "no phantom" {
		t.Error(p)
	}
}

// A reader that need not find the removal of an end may go by that end, as in another datacentre during a cut.
func TestJudgeRemovedEndThatTheReaderMayMiss(t *testing.T) {
	j := Judge{ClockError: time.Second, Changes: sequence(
		Change{Type: types.Value, Adds: []Item{{Sum: true}}}, Change{SetsEnd: true, End: ended}, Change{SetsEnd: true})}
	if p := j.Check(time.Hour, seen(0, 1), types.None, nil); len(p) > 0 {
		t.Error(p)
	}
}

// The removal of an end finds no key after the last member was removed, so the end still holds for a concurrent addition.
func TestJudgeRemovedEndOfAnEmptySet(t *testing.T) {
	member := func(name string) Change { return Change{Type: types.Set, Adds: []Item{{Field: name, Digit: -1}}} }
	changes := sequence(member("a"), Change{SetsEnd: true, End: ended}, Change{Fields: []string{"a"}}, Change{SetsEnd: true}, member("b"))
	changes[4].Seen = seen(0)
	j := Judge{Changes: changes, ClockError: time.Second}
	if p := j.Check(time.Hour, seen(0, 1, 2, 3, 4), types.None, nil); len(p) > 0 {
		t.Error(p)
	}
}
