package redis

import (
	"math"
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

const (
	// defaultSlowEntries is the number of entries that SLOWLOG GET returns without a count, as in Redis.
	defaultSlowEntries = 10
	// slowEntryBytes is about the size of an entry without its key.
	slowEntryBytes = 512
)

func slowlog(c *call, args [][]byte) {
	s := c.session.server
	var memory [32]byte
	switch sub := string(syntax.Lower(args[1], &memory)); {
	case sub != "get" && sub != "len" && sub != "reset":
		c.fail(syntax.UnknownSubcommand("slowlog", args[1]))
	case sub == "get" && len(args) <= 3:
		c.slowEntries(args[2:])
	case len(args) != 2:
		c.fail(syntax.WrongArity("slowlog|" + sub))
	case sub == "len":
		n := len(s.Top.Slow())
		c.reply = func(_ *call, w *writer) { w.integer(int64(n)) }
	case c.allows(s.needs.admin, ""): // RESET also drops the entries of other users
		s.Top.ResetSlow()
	}
}

// slowEntries replies with the latest slow requests. args may have their number.
func (c *call) slowEntries(args [][]byte) {
	t := c.session
	count := defaultSlowEntries
	if len(args) > 0 {
		var err error
		if count, err = strconv.Atoi(string(args[0])); err != nil || count < -1 {
			c.fail("ERR count should be greater than or equal to -1")
			return
		}
	}
	entries := t.server.Top.Slow()
	if count != -1 {
		entries = entries[:min(count, len(entries))]
	}
	isAdmin := t.allows(t.server.needs.admin, "") == nil
	size := 0
	for i := range entries {
		entries[i].Hide(func(database kvstore.Database, name string) bool {
			return t.allows(t.server.needs.read.In(database), name) == nil
		})
		if !isAdmin {
			entries[i].Client.HideFrom(t.access.ClaimedName())
		}
		size += slowEntryBytes + len(entries[i].Name())
	}
	c.reserve(clientop.OpGet, int64(size))
	c.reply = func(_ *call, w *writer) {
		w.array(len(entries))
		for i := range entries {
			writeSlowEntry(w, &entries[i])
		}
	}
}

// writeSlowEntry writes the six fields that an entry has in Redis. The cause takes the place of the arguments after the key.
func writeSlowEntry(w *writer, q *top.SlowRequest) {
	words := []string{q.Operation}
	if q.Hidden {
		words = append(words, "(hidden)")
	} else if q.Kind != "" {
		words = append(words, q.Name())
	}
	words = append(words, "(waited for "+q.WaitedFor+")")

	w.array(6)
	w.integer(int64(q.ID))
	w.integer(q.Time.Unix())
	w.integer(int64(math.Round(q.Took * 1000)))
	w.array(len(words))
	for _, word := range words {
		w.text(word)
	}
	w.text(q.Client.Address)
	w.text(q.Client.Name)
}
