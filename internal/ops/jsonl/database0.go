package jsonl

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// placement says in which databases of a cluster the lines of an import belong.
type placement struct {
	cluster nodestatus.RedisDatabase0
	source  string                  // see ImportOptions.Database0
	moveTo  *kvstore.DatabaseNumber // see ImportOptions.MoveTo
}

// origin is what a line says about its database.
type origin struct {
	number  *kvstore.DatabaseNumber // its field db
	meaning string                  // its field redis_db0
}

// hiddenError is the error of a line whose key Redis clients might not find. It ends the import.
type hiddenError struct{ error }

// databaseOf returns the stored database for the number that Redis clients use.
func (pl *placement) databaseOf(number kvstore.DatabaseNumber) kvstore.Database {
	meaning, _ := decision.ParseMeaning(pl.cluster.Meaning) // ordinary in release 0.9
	return meaning.Stored(number)
}

// readDatabase reads the field db.
func (p *parser) readDatabase(token json.Token) {
	text := p.text("db", token)
	n, err := strconv.ParseUint(text, 10, 8)
	number := kvstore.DatabaseNumber(n)
	if err != nil || n > kvstore.MaxDatabase && number != kvstore.RedisOrdinary {
		p.failf("db is %s; it must be between 0 and 15, or %d", quote(text), kvstore.RedisOrdinary)
		return
	}
	p.origin.number = &number
	p.record.Database = decision.Ordinary.Stored(number) // place resolves the number 0
}

// readMeaning reads the field redis_db0.
func (p *parser) readMeaning(token json.Token) {
	p.origin.meaning = p.text("redis_db0", token)
	if _, ok := decision.ParseMeaning(p.origin.meaning); !ok {
		p.failf("redis_db0 is %s; it must be guarded, ordinary, or between 1 and 15", quote(p.origin.meaning))
	}
}

// place gives the record its database in the cluster.
func (p *parser) place(pl *placement) {
	source := cmp.Or(pl.source, p.origin.meaning)
	meaning, isKnown := decision.ParseMeaning(source)
	database := p.record.Database
	saysZero := p.origin.number != nil && *p.origin.number == 0
	// If the source had a guarded database 0, a move can only be meant for its ordinary keys.
	moves := saysZero || database == meaning.Database() || database.IsOrdinary() && meaning == decision.Guarded
	// Only dynamo export writes timestamps and versions as a rule. Other lines were written for this cluster.
	isExported := p.own.Timestamp != 0 || p.record.Digest != 0 || p.hasDatedSibling
	switch {
	case database == kvstore.GuardedZero && p.origin.meaning == "" && !isExported:
		// Our exports call database 0 so. Any other line comes from a Redis with more databases, whose keys would be mixed with those.
		p.failf("db is %d; it must be between 0 and 15, or %d", kvstore.GuardedZero, kvstore.RedisOrdinary)
	case p.row != nil: // Redis clients never see rows
	case pl.moveTo != nil && moves:
		p.moveTo(pl.databaseOf(*pl.moveTo))
	case saysZero:
		p.moveTo(pl.databaseOf(0))
	case pl.moveTo == nil && (isKnown && database == meaning.Database() || !isKnown && isExported):
		if err := backup.CheckDatabase0(source, pl.cluster); err != nil && p.err == nil {
			p.err = hiddenError{err}
		}
	}
}

// moveTo changes the database of the record, and drops what that kind of key lacks.
func (p *parser) moveTo(database kvstore.Database) {
	r := &p.record
	switch wasGuarded := !r.Database.IsOrdinary(); {
	case wasGuarded && database.IsOrdinary():
		r.Digest = 0
	case !wasGuarded && !database.IsOrdinary() && r.CountSiblings() < len(r.Values):
		p.failf("a sibling is a set or a map, but a guarded key has only one type; give each type a key and a line of its own")
	case !wasGuarded && !database.IsOrdinary() && len(r.Values) > 0:
		// Redis clients have seen only the newest sibling.
		newest := slices.MaxFunc(r.Values, func(a, b backup.Value) int { return cmp.Compare(a.Timestamp, b.Timestamp) })
		p.own.Type, p.own.Data, p.own.Expires = types.Value, newest.Data, newest.Expires
		r.Values = nil
	case !wasGuarded && !database.IsOrdinary():
		p.own.Timestamp = 0
	}
	r.Database = database
}
