package replica

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/expiry"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
	"github.com/dynamo-kv/dynamo/internal/testkit/usermodel"
)

// livesModel is a counter, set or map with TTLs at three owners that seldom hear of each other. It tries far more histories than the
// simulator can, and the same audit judges them.
type livesModel struct {
	rng           *rand.Rand
	typ           types.Type
	ttl           int64 // the longest
	now           int64
	owners        [3]modelOwner
	history       usermodel.History
	lives         []version.Life // of each write
	withoutExpiry []version.Life // whose expiry versions may have exceeded expiry.MaxPastExpiries
	digits        int
	log           []string
}

type modelOwner struct {
	*Replica
	record record
	seen   audit.Set
}

func (m *livesModel) modelType() usermodel.Type { return usermodel.Type(m.typ.String()) }

// drawChange returns a change of a member, field or number.
func (m *livesModel) drawChange() (types.Change, usermodel.Write) {
	name, w := "", usermodel.Write{Type: m.modelType()}
	if m.typ != types.Value {
		name = strconv.Itoa(m.rng.IntN(4))
	}
	c := types.Change{Action: types.Put, Field: []byte(name)}
	switch n := m.rng.IntN(5); {
	case n == 0 && m.typ != types.Value:
		c.Action, w.Removes = types.Remove, []string{name}
	case m.typ == types.Set:
		w.Adds = []usermodel.Item{{Field: name}}
	case n < 3 && m.typ == types.Map:
		c.Value = strconv.AppendInt(nil, usermodel.Number(m.digits), 10)
		w.Adds, w.Removes = []usermodel.Item{{Field: name, Digit: m.digits}}, []string{name}
	default:
		c.Action, c.Number = types.Add, usermodel.Number(m.digits)
		w.Adds = []usermodel.Item{{Field: name, Digit: m.digits, Increment: true}}
	}
	return c, w
}

func (m *livesModel) drawWrite() (local core.LocalWrite, w usermodel.Write) {
	if m.rng.IntN(3) > 0 {
		local.Write.Expires = m.now + 5 + 10*m.rng.Int64N(m.ttl)
	}
	switch n := m.rng.IntN(24); {
	case n == 0:
		return core.LocalWrite{Overwrite: true, Write: version.Write{Tombstone: true}}, usermodel.Write{RemovesAll: true}
	case n == 1 && m.typ == types.Value:
		local.Overwrite, local.Write.Data = true, strconv.AppendInt(nil, usermodel.Number(m.digits), 10)
		w = usermodel.Write{Type: usermodel.Value, RemovesAll: true, Adds: []usermodel.Item{{Digit: m.digits}}}
	case n < 8:
		local.Update, w.Expiry = types.ExpireUpdate(), usermodel.Never
	default:
		var c types.Change
		c, w = m.drawChange()
		local.Update = &types.Update{Type: m.typ, Changes: []types.Change{c}}
	}
	m.digits += len(w.Adds)
	w.Expiry = cmp.Or(time.Duration(local.Write.Expires), w.Expiry)
	return local, w
}

func (m *livesModel) write(o *modelOwner) {
	local, w := m.drawWrite()
	w.Number, w.Outcome, w.Seen = len(m.lives), audit.Done, o.seen.Clone()
	w.Began, w.Ended = time.Duration(m.now), time.Duration(m.now)
	local.Wall, local.Write.Timestamp, local.Write.ID = m.now, m.now, version.WriteID{1, byte(w.Number)}
	local.ReplaceExpired = true
	before := o.record.set
	o.record, _ = o.applyWrite(o.record, local)
	after := o.record.set
	if !expiry.Exists(after, m.now) {
		w.Expiry = 0
	}
	key := expiry.Of(after)
	for _, l := range expiry.Of(before).Lives {
		left := key.Find(l.Name)
		if (left == nil || !left.HasContent) && before.CountExpiries() > expiry.MaxPastExpiries {
			m.withoutExpiry = append(m.withoutExpiry, l.Name)
		}
	}
	first, _ := after.Find(local.Write.ID)
	m.lives, m.history.Writes = append(m.lives, first.LifeOf()), append(m.history.Writes, w)
	m.log = append(m.log, fmt.Sprint(o.config.Self, ": ", w))
	o.seen.Add(w.Number)
}

func (m *livesModel) merge(to, from *modelOwner) {
	to.record.set, _ = version.Merge(to.record.set, from.record.set)
	to.seen.AddAll(from.seen)
}

// mergeAll lets all owners hear of each other.
func (m *livesModel) mergeAll() {
	for i := range 4 {
		m.merge(&m.owners[(i+1)%3], &m.owners[i%3])
	}
}

func (m *livesModel) step() *modelOwner {
	m.now += 10
	o := &m.owners[m.rng.IntN(len(m.owners))]
	o.record.set = expiry.Drop(o.record.set, m.now)
	switch n := m.rng.IntN(40); {
	case n == 0: // a removal round, whose last message only one owner gets
		m.mergeAll()
		gone := types.Removable([]version.Siblings{o.record.set}, expiry.Bounds{ExpiredBy: m.now})
		o.record.set = o.record.set.WithoutVersions(gone)
		m.log = append(m.log, fmt.Sprint(o.config.Self, " removes ", gone))
	case n == 1:
		o.config.Start++
	case n < 12:
		m.merge(o, &m.owners[m.rng.IntN(len(m.owners))])
	case m.digits < usermodel.MaxDigits:
		m.write(o)
	}
	return o
}

// check returns what is wrong with the key at an owner.
func (m *livesModel) check(o *modelOwner) string {
	at := time.Duration(m.now + 1)
	read := usermodel.Read{Began: at, Ended: at, Seen: o.seen, OneSibling: true}
	_, fields := types.Read(o.record.set, int64(at))
	for _, f := range fields {
		number, _ := types.Number(f.Value)
		read.Type, read.Fields = m.modelType(), append(read.Fields, usermodel.Field{Name: string(f.Name), Number: max(number, 1)})
	}
	for _, p := range m.history.Check(&read) {
		isLate := func(l expiry.Life) bool { return l.HasContent && slices.Contains(m.withoutExpiry, l.Name) }
		lostTTL := p.Promise == "stays gone" && slices.ContainsFunc(expiry.Of(o.record.set).Lives, isLate)
		if !lostTTL {
			return fmt.Sprintf("%s\nat %d %s: %s\n%+v", strings.Join(m.log, "\n"), at, o.config.Self, p.Detail, expiry.Of(o.record.set).Lives)
		}
	}
	return ""
}

// playLives plays one history, and returns its first problem.
func playLives(typ types.Type, seed uint64) (problem string) {
	m := &livesModel{rng: core.Stream(seed, "lives"), typ: typ, ttl: []int64{2, 8, 20}[seed%3]}
	for i := range m.owners {
		m.owners[i].Replica = &Replica{config: Config{Self: id.Node(rune('a' + i)), Start: 1, Shards: 1}} // applyWrite needs no store
	}
	for i := 0; i < 50 && problem == ""; i++ {
		problem = m.check(m.step())
	}
	m.mergeAll()
	for i := 0; i < 10 && problem == ""; i++ {
		problem = m.check(&m.owners[0])
		m.now += 20
	}
	return problem
}

func TestLivesModel(t *testing.T) {
	histories := long.Or[uint64](4000, 60)
	for _, typ := range []types.Type{types.Value, types.Set, types.Map} {
		var problems []string
		for seed := range histories {
			if problem := playLives(typ, seed); problem != "" {
				problems = append(problems, problem)
			}
		}
		slices.SortFunc(problems, func(a, b string) int { return len(a) - len(b) })
		if len(problems) > 0 {
			t.Errorf("%v: %d of %d histories fail. The shortest failures:\n%s",
				typ, len(problems), histories, strings.Join(problems[:min(3, len(problems))], "\n\n"))
		}
	}
}
