package redis

import (
	"strconv"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
)

// writer appends replies to a buffer, in the version of the protocol that their client has chosen.
type writer struct {
	b    []byte
	resp int // 2 or 3
}

func (w *writer) head(kind byte, n int64) {
	w.b = append(w.b, kind)
	w.b = strconv.AppendInt(w.b, n, 10)
	w.b = append(w.b, '\r', '\n')
}

// status writes a word such as OK.
func (w *writer) status(text string) { w.line('+', text) }

// fail writes an error. text begins with its code, such as ERR.
func (w *writer) fail(text string) { w.line('-', clean(text)) }

func (w *writer) line(kind byte, text string) {
	w.b = append(w.b, kind)
	w.b = append(w.b, text...)
	w.b = append(w.b, '\r', '\n')
}

func (w *writer) integer(n int64) { w.head(':', n) }

// truth writes 1 or 0.
func (w *writer) truth(yes bool) {
	if yes {
		w.integer(1)
	} else {
		w.integer(0)
	}
}

func (w *writer) bulk(data []byte) {
	w.head('$', int64(len(data)))
	w.b = append(w.b, data...)
	w.b = append(w.b, '\r', '\n')
}

func (w *writer) text(s string) {
	w.head('$', int64(len(s)))
	w.b = append(w.b, s...)
	w.b = append(w.b, '\r', '\n')
}

// verbatim writes a text for people.
func (w *writer) verbatim(s string) {
	if w.resp < 3 {
		w.text(s)
		return
	}
	w.head('=', int64(len(s)+len("txt:")))
	w.b = append(w.b, "txt:"...)
	w.b = append(w.b, s...)
	w.b = append(w.b, '\r', '\n')
}

func (w *writer) null() {
	if w.resp < 3 {
		w.b = append(w.b, "$-1\r\n"...)
	} else {
		w.b = append(w.b, "_\r\n"...)
	}
}

// array begins an array of n elements, which must follow.
func (w *writer) array(n int) { w.head('*', int64(n)) }

// set begins a set of n elements, which must follow.
func (w *writer) set(n int) {
	if w.resp < 3 {
		w.array(n)
	} else {
		w.head('~', int64(n))
	}
}

// push begins a message of n elements, which must follow.
func (w *writer) push(n int) {
	if w.resp < 3 {
		w.array(n)
	} else {
		w.head('>', int64(n))
	}
}

// mapping begins a map of n pairs, which must follow.
func (w *writer) mapping(n int) {
	if w.resp < 3 {
		w.array(2 * n)
	} else {
		w.head('%', int64(n))
	}
}

// reply writes the reply of a command for a guarded key.
func (w *writer) reply(r exec.Reply) {
	switch r.Kind {
	case exec.KindNull:
		w.null()
	case exec.KindNullArray:
		if w.resp < 3 {
			w.array(-1)
		} else {
			w.null()
		}
	case exec.KindStatus:
		w.status(clean(string(r.Data))) // a script may have chosen it
	case exec.KindError:
		w.fail(string(r.Data))
	case exec.KindInteger:
		w.integer(r.Number)
	case exec.KindBulk:
		w.bulk(r.Data)
	case exec.KindArray, exec.KindSet, exec.KindMap:
		output{w}.Begin(r.Kind, len(r.Items))
	case exec.KindPairs:
		w.pairs(r.Items)
		return
	case exec.KindByKey:
		w.byKey(r.Items)
		return
	case exec.KindDouble, exec.KindBigNumber, exec.KindVerbatim:
		w.scriptText(r)
	case exec.KindDiscarded:
		panic("redis: a discarded run has ended its call")
	}
	for _, item := range r.Items {
		w.reply(item)
	}
}

// pairs writes members with their scores. Only RESP3 has an array for each pair.
func (w *writer) pairs(items []exec.Reply) {
	if w.resp < 3 {
		w.reply(exec.Array(items...))
		return
	}
	w.array(len(items) / 2)
	for i := 0; i < len(items); i += 2 {
		w.reply(exec.Array(items[i : i+2]...))
	}
}

// byKey writes arrays of a key and a value. RESP3 has a map instead.
func (w *writer) byKey(pairs []exec.Reply) {
	if w.resp < 3 {
		w.reply(exec.Array(pairs...))
		return
	}
	w.mapping(len(pairs))
	for _, pair := range pairs {
		w.reply(pair.Items[0])
		w.reply(pair.Items[1])
	}
}

// output adapts a writer to exec.Output.
type output struct{ w *writer }

func (o output) Null()              { o.w.null() }
func (o output) Status(text string) { o.w.status(text) }
func (o output) Error(line string)  { o.w.fail(line) }
func (o output) Integer(n int64)    { o.w.integer(n) }
func (o output) Bulk(data []byte)   { o.w.bulk(data) }

func (o output) Begin(kind exec.Kind, items int) {
	switch kind {
	case exec.KindSet:
		o.w.set(items)
	case exec.KindMap:
		o.w.mapping(items / 2)
	default:
		o.w.array(items)
	}
}
