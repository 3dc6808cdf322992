package redis

import (
	"strings"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/refusal"
	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/redis/script"
)

// countKeys returns the number of keys of EVAL, or an error line.
func countKeys(args [][]byte) (n int, line string) {
	count, ok := types.Number(args[2])
	switch {
	case !ok:
		return 0, syntax.ErrInteger
	case count < 0:
		return 0, "ERR Number of keys can't be negative"
	case count > int64(len(args)-3):
		return 0, "ERR Number of keys can't be greater than number of args"
	}
	return int(count), ""
}

// loadScript returns the script with a source, or an error line.
func loadScript(t *session, source []byte) (*script.Script, string) {
	if s := t.server.scripts.Known(source); s != nil {
		return s, ""
	}
	t.beforeWait()
	return t.server.scripts.Load(source)
}

// findScript returns the script with a SHA, or an error line. It asks the peers for a script that this node lacks.
func findScript(t *session, sha []byte) (*script.Script, string) {
	name := strings.ToLower(string(syntax.Shorten(sha)))
	if s := t.server.scripts.Find(name); s != nil {
		return s, ""
	}
	t.beforeWait()
	if s := t.server.fetcher.Fetch(name); s != nil {
		return s, ""
	}
	return nil, "NOSCRIPT No matching script. Please use EVAL."
}

// eval returns a handler that runs the script that find returns for the first argument.
func eval(find func(*session, []byte) (*script.Script, string)) handler {
	return func(c *call, args [][]byte) {
		keys, line := countKeys(args)
		if keys > clientop.MaxTransactionKeys {
			c.countRefusal(c.command.Name, refusal.Limit)
			line = exec.TooManyKeys()
		}
		if line != "" {
			c.refuse(line)
			return
		}
		s, line := find(c.session, args[1])
		if line != "" {
			c.refuse(line)
			return
		}
		rest := cloneAll(args[3:])
		cmd := s.Command(script.Call{
			Keys: rest[:keys], Args: rest[keys:], ReadOnly: !c.command.Has(commands.Writes), Database: c.database, Selected: c.session.nextSelected(),
		})
		c.submit(cmd, sizeOf(args))
	}
}

func manageScripts(c *call, args [][]byte) {
	var memory [32]byte
	switch sub := string(syntax.Lower(args[1], &memory)); {
	case sub == "load" && len(args) == 3:
		s, line := loadScript(c.session, args[2])
		c.fail(line)
		c.reply = func(_ *call, w *writer) { w.text(s.SHA) }
	case sub == "exists" && len(args) > 2:
		shas := make([]string, len(args)-2)
		for i, sha := range args[2:] {
			shas[i] = strings.ToLower(string(syntax.Shorten(sha)))
		}
		c.session.beforeWait()
		known := c.session.server.fetcher.Exist(shas)
		c.reply = func(_ *call, w *writer) {
			w.array(len(known))
			for _, yes := range known {
				w.truth(yes)
			}
		}
	case sub == "load", sub == "exists":
		c.fail(syntax.WrongArity("script|" + sub))
	case sub == "flush" && (len(args) == 2 || len(args) == 3 && (syntax.Is(args[2], "sync") || syntax.Is(args[2], "async"))):
		if c.allows(c.session.server.needs.admin, "") {
			c.session.beforeWait()
			c.session.server.fetcher.Flush(c.session.ctx)
		}
	case sub == "flush":
		c.fail("ERR SCRIPT FLUSH only support SYNC|ASYNC option")
	case sub == "kill", sub == "debug", sub == "help":
		c.fail("ERR only SCRIPT LOAD, EXISTS and FLUSH are supported; a script ends by itself at its limits")
	default:
		c.fail(syntax.UnknownSubcommand("script", args[1]))
	}
}

// scriptText writes a reply that has a type of its own in RESP3, and is a bulk string in RESP2.
func (w *writer) scriptText(r exec.Reply) {
	switch {
	case w.resp < 3 && r.Kind == exec.KindVerbatim:
		w.bulk(r.Data[len("txt:"):])
	case w.resp < 3:
		w.bulk(r.Data)
	case r.Kind == exec.KindDouble:
		w.line(',', string(r.Data))
	case r.Kind == exec.KindBigNumber:
		w.line('(', string(r.Data))
	default:
		w.head('=', int64(len(r.Data)))
		w.b = append(append(w.b, r.Data...), '\r', '\n')
	}
}
