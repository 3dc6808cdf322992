package usermodel

import (
	"go/build"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// The cases are read at readTime. The expiry passed lies before it, and ahead after it.
const (
	passed   = 100 * time.Second
	readTime = time.Hour
	ahead    = 2 * time.Hour
)

func put(digit int) Write { return Write{Type: Value, Adds: []Item{{Digit: digit}}, RemovesAll: true} }

func add(digit int) Write           { return Write{Type: Value, Adds: []Item{{Digit: digit, Increment: true}}} }
func member(name string) Write      { return Write{Type: Set, Adds: []Item{{Field: name}}} }
func remove(name string) Write      { return Write{Type: Set, Removes: []string{name}} }
func del() Write                    { return Write{RemovesAll: true} }
func expire(at time.Duration) Write { return Write{Expiry: at} }

func field(name string, digit int) Write {
	return Write{Type: Map, Adds: []Item{{Field: name, Digit: digit}}, Removes: []string{name}}
}

func blind(digit int) Write {
	w := put(digit).seeing()
	w.ByContext = true
	return w
}

func setOf(writes ...int) audit.Set {
	s := audit.Set{}
	for _, i := range writes {
		s.Add(i)
	}
	return s
}

// seeing returns a write that has seen only some earlier ones.
func (w Write) seeing(writes ...int) Write {
	w.Seen = setOf(writes...)
	return w
}

func (w Write) at(t time.Duration) Write {
	w.Began = t
	return w
}

func (w Write) refused() Write {
	w.Outcome = audit.NotWritten
	return w
}

// sequence returns a history in which the writes follow each other by a second, are acknowledged and have seen all earlier ones, unless
// they say otherwise.
func sequence(writes ...Write) *History {
	var earlier audit.Set
	var now time.Duration
	for i := range writes {
		w := &writes[i]
		if now += time.Second; w.Began != 0 {
			now = w.Began
		}
		if w.Seen == nil {
			w.Seen = earlier.Clone()
		}
		if w.Outcome != audit.NotWritten {
			w.Outcome = audit.Done
		}
		w.Number, w.Began, w.Ended = i, now, now+time.Millisecond
		earlier.Add(i)
	}
	return &History{Writes: writes, ClockError: time.Second}
}

func values(numbers ...int64) Read {
	r := Read{Type: Value}
	for _, n := range numbers {
		r.Fields = append(r.Fields, Field{Number: n})
	}
	return r
}

func members(names ...string) Read {
	r := Read{Type: Set}
	for _, name := range names {
		r.Fields = append(r.Fields, Field{name, 1})
	}
	return r
}

func TestCheck(t *testing.T) {
	const lost, back = "not lost", "stays gone"
	a, b, nothing := member("a"), member("b"), Read{}
	for name, tt := range map[string]struct {
		history *History
		read    Read
		broken  string
	}{
		"increments count once":             {sequence(add(0), add(1)), values(5), ""},
		"an increment is missing":           {sequence(add(0), add(1)), values(4), lost},
		"an increment counts twice":         {sequence(add(0), add(1)), values(6), "counts once"},
		"nobody has added this":             {sequence(add(0)), values(5), "no phantom"},
		"a refused member":                  {sequence(a.refused()), members("a"), "no phantom"},
		"a put replaces increments":         {sequence(add(0), put(1)), values(4), ""},
		"an increment stays after a put":    {sequence(add(0), put(1)), values(5), back},
		"an old value stays beside another": {sequence(put(0), put(1)), values(1, 4), back},
		"values without contexts":           {sequence(blind(0), blind(1)), values(1, 4), ""},
		"a sibling is missing":              {sequence(blind(0), blind(1)), values(4), lost},
		"a counter shows one sibling":       {sequence(blind(0), blind(1), add(2)), values(20), ""},
		"a field shows one put":             {sequence(field("f", 0), field("f", 1).seeing()), Read{Type: Map, Fields: []Field{{"f", 4}}}, ""},

		"a TTL outlasts a longer one that was shortened": {
			sequence(a, expire(2*passed).seeing(0), expire(ahead).seeing(0), expire(passed).seeing(0, 2), b.seeing(0, 2, 3).at(passed+passed/2)), nothing, "",
		},

		"a removed member":               {sequence(a, b, remove("b")), members("a"), ""},
		"a removed member is back":       {sequence(a, b, remove("a")), members("a", "b"), back},
		"a member is added again":        {sequence(a, remove("a"), a), members("a"), ""},
		"a new member is missing":        {sequence(a, del(), a), nothing, lost},
		"a deleted set is back":          {sequence(a, del()), members("a"), back},
		"a delete may miss a member":     {sequence(a, del().seeing().at(time.Second)), members("a"), ""},
		"a delete may see a member":      {sequence(a, del().seeing().at(time.Second)), nothing, ""},
		"a value hides a set":            {sequence(a, blind(0)), values(1), ""},
		"a hidden value is removed":      {sequence(a, blind(0), remove("a")), nothing, lost},
		"a value after a set is missing": {sequence(a, put(0), remove("a")), nothing, lost},

		"a key has expired":                 {sequence(a, expire(passed), b), nothing, ""},
		"a member outlives the TTL":         {sequence(a, expire(passed)), members("a"), back},
		"a later member outlives the TTL":   {sequence(a, expire(passed), b), members("b"), back},
		"a count outlives the TTL":          {sequence(add(0), expire(passed), blind(1)), values(5), back},
		"a hidden count is continued":       {sequence(add(0), expire(passed), add(1).seeing(), add(2).at(2*passed), expire(3*passed), add(3).seeing(2).at(readTime-time.Second)), values(68), ""},
		"a hidden count comes back":         {sequence(add(0), expire(passed), add(1).seeing(), add(2).at(2*passed), expire(3*passed)), values(4), back},
		"a count joins a concurrent put":    {sequence(add(0), expire(passed), blind(1), add(2)), values(21), back},
		"a new key has the old TTL":         {sequence(a, expire(passed), del(), b), nothing, lost},
		"a TTL was removed":                 {sequence(add(0), expire(passed), expire(Never), add(1)), values(5), ""},
		"a removed TTL counts":              {sequence(add(0), expire(passed), expire(Never), add(1)), nothing, lost},
		"a reader misses that removal":      {sequence(add(0), expire(passed), expire(Never)), Read{Seen: setOf(0, 1)}, ""},
		"an empty set has no TTL to remove": {sequence(a, expire(passed), remove("a"), expire(Never), b.seeing(0)), nothing, ""},
		"a TTL wins over its removal":       {sequence(a, expire(passed), expire(Never).seeing(0)), nothing, lost},
		"the earlier of two TTLs counts":    {sequence(a, expire(passed), expire(ahead).seeing(0)), nothing, lost},
		"a new window counts anew":          {sequence(add(0), expire(passed), add(1).at(2*passed), expire(ahead)), values(4), ""},
		"a new window has an old count":     {sequence(add(0), expire(passed), add(1).at(2*passed), expire(ahead)), values(5), back},

		"a set misses the TTL of a value":    {sequence(put(0), expire(passed), a.seeing(), b), members("a", "b"), ""},
		"a TTL has seen both types":          {sequence(put(0), a.seeing(), expire(passed), b), members("b"), back},
		"a set misses the TTL of a set":      {sequence(a, expire(passed), a.seeing(), b), members("b"), back},
		"the value was deleted before a TTL": {sequence(put(0), del(), a, expire(passed), a.seeing(), b), members("b"), back},

		"a late member survives":         {sequence(a, expire(passed), b.seeing(0).at(2*passed)), members("b"), ""},
		"a late member is lost":          {sequence(a, expire(passed), b.seeing(0).at(2*passed)), nothing, lost},
		"a late member revives the rest": {sequence(a, expire(passed), b.seeing(0).at(2*passed)), members("a", "b"), back},
		"a late increment is lost":       {sequence(add(0), expire(passed), add(1).seeing(0).at(readTime-time.Second)), nothing, lost},
		"a late increment expires":       {sequence(add(0), expire(passed), add(1).seeing(0).at(2*passed)), nothing, ""},
		"a late increment joins a period": {sequence(add(0), expire(passed), add(1).seeing().at(readTime-120*time.Second),
			add(2).at(readTime-60*time.Second), add(3).seeing().at(readTime-50*time.Second)), nothing, ""},
		"a late increment has no period to join": {sequence(add(0), expire(passed), add(1).seeing().at(readTime-120*time.Second),
			add(2).seeing().at(readTime-50*time.Second)), nothing, lost},
		"a count returns for a while": {sequence(add(0), expire(passed), add(1).seeing(0).at(readTime-time.Second)), values(5), ""},
		"a count returns to stay":     {sequence(add(0), expire(passed), add(1).seeing(0).at(2*passed)), values(5), back},

		"a late write wipes a cart":        {sequence(a, expire(passed), expire(ahead), b.seeing(0, 1).at(2*passed)), members("b"), lost},
		"an addition misses the extension": {sequence(a, expire(passed), b, expire(ahead).seeing(0, 1)), members("a"), lost},
		"a late removal is undone":         {sequence(a, expire(passed), expire(ahead), remove("a").seeing(0, 1).at(2*passed)), members("a"), back},
		"half of a cart expires":           {sequence(a, expire(passed), b.seeing(), expire(ahead).seeing(2)), members("b"), lost},
	} {
		t.Run(name, func(t *testing.T) {
			r := tt.read
			r.Began, r.Ended = readTime, readTime
			for i := 0; tt.read.Seen == nil && i < len(tt.history.Writes); i++ {
				r.Seen.Add(i)
			}
			problems := tt.history.Check(&r)
			other := slices.ContainsFunc(problems, func(p Problem) bool { return p.Promise != tt.broken })
			if other || len(problems) == 0 && tt.broken != "" {
				t.Errorf("the problems are %v; want %q", problems, tt.broken)
			}
		})
	}
}

// The model must not share a mistake with the code that it judges.
func TestImportsNothingOfTheProduct(t *testing.T) {
	pkg, err := build.ImportDir(".", 0)
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range pkg.Imports {
		if strings.Contains(path, ".") && !strings.HasSuffix(path, "/testkit/audit") {
			t.Errorf("the model imports %s", path)
		}
	}
}
