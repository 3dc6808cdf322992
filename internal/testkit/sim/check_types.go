package sim

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// typeChecker checks that a counter, set or map shows exactly what its versions have seen; see types.go.
type typeChecker struct{ *facts }

func (c typeChecker) observe(e event) {
	switch e := e.(type) {
	case finished:
		if o := e.operation; o.write == nil && o.key.isTyped() && succeeded(e.result) {
			c.checkRead(o, e.result)
		}
	case keyMerged:
		if e.key.isTyped() {
			c.checkIncrements(e.key, new(c.checkContent("the final merge", e.key, e.set, e.shown, e.covered)))
		}
	}
}

// checkRead checks the result of a get.
func (c typeChecker) checkRead(o *operation, r *clientop.Result) {
	k := o.key
	c.report.Stats.Types.Checked++
	c.verify(func() {
		if !o.options.Typed {
			c.valueGetDone(o, r)
			return
		}
		shown, covered := c.history.lookUp("a get", k, &r.Set)
		c.checkContent("a get", k, &r.Set, shown, covered)
		c.history.checkSiblings("a get", k, shown, covered) // a delete is seen whole, or not at all
	})
}

// checkContent checks what a sibling set of a counter, set or map shows to a request for each type, and to one for any type. It
// returns the expectation for the last.
func (c typeChecker) checkContent(who string, k *keyHistory, set *version.Siblings, shown, seen audit.Set) (e expectation) {
	asked := []types.Type{types.None}
	if all := k.typesOf(shown); len(all) > 1 {
		asked = append(all, types.None)
	}
	for _, as := range asked {
		e = k.expect(shown, seen, as)
		typ, fields := types.ReadAs(*set, int64(epoch+c.now), as)
		got := make(map[string]string)
		for _, f := range fields {
			got[string(f.Name)] = string(f.Value)
			k.acceptKeptTotals(&e, string(f.Name), string(f.Value))
		}
		if a, b := describeFields(typ, got), describeFields(e.typ, e.fields); a != b {
			c.fail("types", "%s of %s as %v shows %s, and its versions have %s", who, k.key, as, a, b)
		}
	}
	return e
}

// typesOf returns the types that some versions give to their key.
func (k *keyHistory) typesOf(shown audit.Set) (all []types.Type) {
	shown.Each(func(i int) {
		if m := &k.mints[i]; !m.tombstone && !slices.Contains(all, m.typ()) {
			all = append(all, m.typ())
		}
	})
	return all
}

// checkIncrements checks that each acknowledged increment counts, unless a delete or put may have seen it.
func (c typeChecker) checkIncrements(k *keyHistory, e *expectation) {
	c.report.Stats.Types.Counted += uint64(e.counted.Count())
	c.report.Stats.Types.Removed += uint64(e.removed.Count())
	for i := range k.mints {
		m := &k.mints[i]
		if !m.write.counts() || m.write.outcome != audit.Done || e.counted.Has(i) {
			continue
		}
		if !slices.ContainsFunc(k.mints, func(o mint) bool { return o.mayRemove(m) }) {
			c.failUnless(k.lost.Has(i), allDisksLost, "increments", "%v of write %d to %s, which adds %d, does not count, although no delete or put may have seen it",
				m.dot, m.write.number, k.key, m.change().Number)
		}
	}
}

// valueGetDone checks a get that reads a counter as a value. The context shows which versions the node has found.
func (c typeChecker) valueGetDone(o *operation, r *clientop.Result) {
	k := o.key
	if !k.removed.IsEmpty() || !k.cancelledIn(r.Context).IsEmpty() {
		return // the versions do not follow from the context
	}
	covered, _ := k.CoveredBy(r.Context)
	seen := k.Closure(covered)
	e := k.expect(seen.Minus(k.ReplacedBy(seen)), seen, types.Value)
	got := ""
	if v := types.Newest(r.Set); v != nil {
		got = string(v.Data)
	}
	k.acceptKeptTotals(&e, "", got)
	code, want := contract.CodeOK, e.fields[""]
	switch e.typ {
	case types.None:
		code = contract.CodeNotFound
	case types.Set, types.Map:
		code = contract.CodeWrongType
	case types.Value:
	}
	// Concurrent puts are siblings until something is added.
	if r.Code != code || got != want || len(r.Set.Live()) > 1 && !e.counted.IsEmpty() {
		c.fail("types", "a get of %s answers %v with %q, want %v with %q", k.key, r.Code, got, code, want)
	}
}

// expectation is what a sibling set of a counter, set or map must show.
type expectation struct {
	typ              types.Type
	fields           map[string]string
	counted, removed audit.Set // increments
}

// expect returns what the versions shown must show to a request for a type, which may be None. seen has everything that they have seen.
func (k *keyHistory) expect(shown, seen audit.Set, as types.Type) (e expectation) {
	newest := make(map[string]*mint) // by field, versions with a text
	var latest *mint
	shown.Each(func(i int) {
		if m := &k.mints[i]; !m.tombstone && (latest == nil || m.isNewer(latest)) {
			latest = m
		}
	})
	e.fields = make(map[string]string)
	if latest == nil {
		return e
	}
	e.typ = latest.typ()
	if slices.Contains(k.typesOf(shown), as) {
		e.typ = as
	}
	shown.Each(func(i int) {
		m := &k.mints[i]
		if m.tombstone || m.typ() != e.typ || m.write.counts() {
			return
		}
		if name := m.field(); newest[name] == nil || m.isNewer(newest[name]) {
			newest[name] = m
		}
	})
	var removals audit.Set
	seen.Each(func(i int) {
		if !k.mints[i].write.counts() {
			removals.Add(i)
		}
	})
	gone := k.ReplacedBy(removals)
	sums := make(map[string]int64)
	seen.Each(func(i int) {
		m := &k.mints[i]
		switch {
		case !m.write.counts() || m.typ() != e.typ:
		case gone.Has(i):
			e.removed.Add(i)
		default:
			e.counted.Add(i)
			sums[m.field()] += m.change().Number
		}
	})
	for name, m := range newest {
		e.fields[name] = m.text()
	}
	for name, sum := range sums {
		number, err := strconv.ParseInt(e.fields[name], 10, 64)
		if err == nil || e.fields[name] == "" {
			e.fields[name] = strconv.FormatInt(number+sum, 10)
		}
	}
	if len(e.fields) == 0 {
		e.typ = types.None
	}
	return e
}

func (m *mint) isNewer(than *mint) bool {
	if m.timestamp != than.timestamp {
		return m.timestamp > than.timestamp
	}
	return m.dot.Compare(than.dot) > 0
}

// typ returns the type that the version gives to its key.
func (m *mint) typ() types.Type {
	if m.write.update == nil {
		return types.Value
	}
	return m.write.update.Type
}

func (m *mint) field() string {
	if c := m.change(); c != nil {
		return string(c.Field)
	}
	return ""
}

// text returns what the version puts into its field.
func (m *mint) text() string {
	if c := m.change(); c != nil {
		return string(c.Value)
	}
	return string(m.write.value)
}

func describeFields(typ types.Type, fields map[string]string) string {
	var parts []string
	for name, value := range fields {
		parts = append(parts, strings.TrimRight(name, "-")+"="+value)
	}
	slices.Sort(parts)
	return fmt.Sprintf("a %v with %q", typ, parts)
}

// mayRemove reports whether m is a delete or put that may have seen an increment.
func (m *mint) mayRemove(increment *mint) bool {
	wr := m.write
	if wr.counts() || !wr.replacesAll() && m.field() != increment.field() {
		return false
	}
	return wr.outcome == audit.Unknown || max(wr.ended, m.minted) >= increment.write.began
}
