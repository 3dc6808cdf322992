package jsonl

import (
	"encoding/json"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/ops/backup"
)

// parser turns an object into a record.
type parser struct {
	*tokens
	now    time.Time
	zone   *time.Location // of times that have none; nil: they are refused
	record backup.Record
	own    backup.Value       // what the object has outside of siblings
	fields []types.Field      // of a set or map
	scores map[string]float64 // of a sorted set, by member; nil: the key is none
	row    *[]byte            // the sort key, if the object has one
	origin origin
	tally  tally // of this line
	// fieldObjects counts fields and fields_base64.
	fieldObjects int
	// hasDatedSibling is true if a sibling has a timestamp.
	hasDatedSibling bool
}

// parse returns the record of an object. A ttl begins now, and so do values without a timestamp. After an error, the record
// has its name if that is known.
func (pl *placement) parse(object []byte, now time.Time, zone *time.Location) (backup.Record, tally, error) {
	p := &parser{tokens: newTokens(object), now: now, zone: zone}
	p.readObject("a line", p.next(), p.readField)
	p.place(pl)
	if p.row != nil && !p.record.Key.IsZero() {
		p.completeRow(p.record.Key.Bytes(), *p.row)
	}
	p.complete()
	if p.record.Database.IsOrdinary() {
		// Nodes derive the ID of the write from the digest, and execute an ID only once. So it must be the same when a
		// line is imported again, and differ when the line has changed.
		p.record.Digest = max(1, xxhash.Sum64(object))
		if zone != nil {
			p.record.Digest = max(1, p.record.Digest^xxhash.Sum64String(zone.String()))
		}
	}
	return p.record, p.tally, p.err
}

// readObject reads the fields of a line or sibling. It skips those that are null, and refuses those that exclude each other.
func (p *parser) readObject(what string, first json.Token, read func(name string, first json.Token)) {
	given := map[string]string{} // for each subject, the field that has set it
	p.object(what, first, func(name string, first json.Token) {
		subject := subjectOf(name)
		if first == nil && subject != "" {
			return
		}
		before, found := given[subject]
		stem := strings.TrimSuffix(name, "_base64")
		if addsUp := stem == "members" || stem == "fields" || stem == "scores"; found && (!addsUp || stem != strings.TrimSuffix(before, "_base64")) {
			p.failf("%s has both %s and %s; use one of them", what, before, name)
		}
		given[subject] = name
		read(name, first)
	})
}

// subjectOf returns what a field sets, or nothing if it is unknown.
func subjectOf(field string) string {
	switch field {
	case "key", "key_base64":
		return "key"
	case "row", "row_base64":
		return "row"
	case "value", "value_base64", "siblings", "members", "members_base64", "fields", "fields_base64", "scores", "scores_base64",
		"elements", "elements_base64", "stream":
		return "content"
	case "expires", "ttl":
		return "expiry"
	case "more", "total":
		return "end"
	case "db", "redis_db0", "version", "timestamp":
		return field
	}
	return ""
}

// readField reads a field of a line.
func (p *parser) readField(name string, first json.Token) {
	switch name {
	case "key", "key_base64":
		var err error
		if p.record.Key, err = kvstore.ParseKey(p.bytes(name, first)); err != nil {
			p.failf("%w", err)
		}
	case "row", "row_base64":
		p.row = new(p.bytes(name, first))
	case "db":
		p.readDatabase(first)
	case "redis_db0":
		p.readMeaning(first)
	case "version":
		p.record.Digest = p.number(name, first, clientop.MaxRestoredVersion)
	case "more":
		p.tally.lines = 1
		if more, _ := first.(bool); !more {
			p.failf("more must be true, or be omitted")
		}
	case "total":
		p.tally = tally{lines: 1, total: p.number(name, first, math.MaxInt64)}
	case "siblings":
		p.array(name, first, p.readSibling)
	case "scores", "scores_base64":
		p.readScores(name, first)
	case "elements", "elements_base64":
		p.readElements(name, first)
	case "stream":
		p.readStream(first)
	default:
		if !p.readValueField(&p.own, name, first) {
			if p.record.Key.IsZero() {
				p.failf("the field %s is unknown; for plain records, name the key, as in --key 'user/{id}'", quote(name))
			}
			p.failf("the field %s is unknown; use key, row, value, siblings, members, fields, scores, elements, stream, ttl, expires, timestamp, db and version",
				quote(name))
		}
	}
}

// readValueField reads a field that lines and siblings have, and reports whether it is one. It gives a value the type
// types.Value, which shows that there is one.
func (p *parser) readValueField(v *backup.Value, name string, token json.Token) bool {
	switch name {
	case "value", "value_base64":
		v.Type, v.Data = types.Value, p.content(name, token)
	case "members", "members_base64":
		v.Type = types.Set
		p.array(name, token, func(member json.Token) { p.addField(v.Type, p.content("an element of "+name, member), nil) })
	case "fields", "fields_base64":
		v.Type = types.Map
		p.fieldObjects++
		p.object(name, token, func(field string, value json.Token) {
			if value != nil {
				p.addField(v.Type, p.bytes("a name in "+name, field), p.content("a value in "+name, value))
			}
		})
	case "ttl":
		v.Expires = p.expiryAfter(token)
		p.record.HasTTL = p.record.HasTTL || v.Expires != 0
	case "expires":
		v.Expires = p.time(name, token)
	case "timestamp":
		v.Timestamp = p.time(name, token)
	default:
		return false
	}
	return true
}

func (p *parser) readSibling(first json.Token) {
	// Without timestamps, the last sibling is the latest.
	v := backup.Value{Timestamp: p.now.UnixNano() + int64(len(p.record.Values))}
	p.readObject("a sibling", first, func(name string, token json.Token) {
		p.hasDatedSibling = p.hasDatedSibling || name == "timestamp"
		if !p.readValueField(&v, name, token) {
			p.failf("a sibling has the field %s; use value, members, fields, ttl, expires and timestamp", quote(name))
		}
	})
	switch {
	case v.Type == types.None:
		p.failf("a sibling has no value")
	case v.Type == types.Value && p.record.CountSiblings() == id.MaxSiblings:
		p.failf("there are more than %d siblings", id.MaxSiblings)
	case v.Type == types.Value:
		v.Type = types.None
	case slices.ContainsFunc(p.record.Values, func(other backup.Value) bool { return other.Type == v.Type }):
		p.failf("two siblings are a %s; merge them", v.Type)
	default:
		v.Data, p.fields = p.encodeFields(v.Type), nil
	}
	p.record.Values = append(p.record.Values, v)
}

// completeRow turns the key into the name of a collection.
func (p *parser) completeRow(collection, sortKey []byte) {
	switch {
	case !p.record.Database.IsOrdinary():
		p.failf("a row cannot be guarded; remove row or db")
	case len(collection) > id.MaxCollectionBytes:
		p.failf("the key has %d bytes; a collection name has at most %d", len(collection), id.MaxCollectionBytes)
	case len(sortKey) < 1 || len(sortKey) > id.MaxSortKeyBytes:
		p.failf("row has %d bytes; it must have 1 to %d", len(sortKey), id.MaxSortKeyBytes)
	default:
		p.record.Key = backup.RowOf(collection, sortKey)
	}
}

// complete checks the fields against each other, and gives the record its values.
func (p *parser) complete() {
	r, v := &p.record, p.own
	guarded, hasSiblings := !r.Database.IsOrdinary(), len(r.Values) > 0
	switch {
	case r.Key.IsZero():
		p.failf("it has no key; write, for example, %s", example)
	case !hasSiblings && v.Type == types.None:
		p.failf("it has no value, siblings, members or fields")
	case guarded && (hasSiblings || v.Timestamp != 0):
		p.failf("a guarded key has no siblings and no timestamp; remove them, or db")
	case !guarded && r.Digest != 0:
		p.failf("only a guarded key has a version; remove it, or add db")
	case hasSiblings && (v.Expires != 0 || v.Timestamp != 0):
		p.failf("each sibling has its own ttl, expires and timestamp; move them there")
	case v.Type == types.Value:
		v.Type = types.None
	case v.Data != nil: // a list or stream is encoded already
		if !guarded {
			p.failf("only guarded databases have lists and streams; add db")
		}
	case p.scores != nil:
		v.Data = p.encodeScores()
	case !hasSiblings:
		v.Data = p.encodeFields(p.own.Type)
	}
	if !guarded && v.Timestamp == 0 {
		v.Timestamp = p.now.UnixNano()
	}
	if !hasSiblings {
		r.Values = []backup.Value{v}
	}
	if r.Size() > id.MaxSetBytes {
		p.failf("its values have more than %d bytes", id.MaxSetBytes)
	}
}

// number returns an integer from 0 to most, which may be in quotes.
func (p *parser) number(field string, token json.Token, most uint64) uint64 {
	text := p.text(field, token)
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n > most {
		p.failf("%s is %s; it must be between 0 and %d", field, quote(text), most)
		return 0
	}
	return n
}
