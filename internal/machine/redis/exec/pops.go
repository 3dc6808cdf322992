package exec

import (
	"bytes"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
)

// popHandlers returns the commands that pop from one of several keys, or move an element. Their blocking forms are among them.
func popHandlers() map[string]atomicHandler {
	rotate := func(vs *Values, keys [][]byte, env Env) Reply { return vs.move(keys, descending, ascending, env) }
	return map[string]atomicHandler{
		"lmove": lmove, "blmove": beforeTimeout(lmove),
		"rpoplpush": rotate, "brpoplpush": beforeTimeout(rotate),
		"lmpop": lmpop, "blmpop": afterTimeout(lmpop),
		"zmpop": zmpop, "bzmpop": afterTimeout(zmpop),
		"blpop": beforeTimeout(blpop(ascending)), "brpop": beforeTimeout(blpop(descending)),
		"bzpopmin": beforeTimeout(bzpop(ascending)), "bzpopmax": beforeTimeout(bzpop(descending)),
	}
}

// parseEnd returns the direction for one of two words.
func parseEnd(arg []byte, low, high string) (d direction, valid bool) {
	isHigh := syntax.Is(arg, high)
	return direction(isHigh), isHigh || syntax.Is(arg, low)
}

// parseMultiPop returns the end and the count in the options of LMPOP or ZMPOP, or an error line.
func parseMultiPop(options [][]byte, low, high string) (d direction, n []byte, line string) {
	if len(options) == 0 {
		return d, nil, syntax.ErrSyntax
	}
	d, valid := parseEnd(options[0], low, high)
	n = []byte("1")
	if valid && len(options) >= 3 && syntax.Is(options[1], "count") {
		n, options = options[2], options[2:]
		_, line = parseAtLeast(n, 1, "ERR count should be greater than 0")
	}
	if line == "" && (!valid || len(options) > 1) {
		line = syntax.ErrSyntax
	}
	return d, n, line
}

// popElements removes up to n elements from a list that exists, and replies with an array of them.
func (vs *Values) popElements(name []byte, d direction, n []byte, env Env) Reply {
	before := vs.Find(name).forOtherKey(&env)
	popped := vs.change(name, "lpop", env, lpop(d), n)
	if env.Try != nil && popped.Kind == KindArray {
		env.Try.PushBack = pushBack(name, d, popped.Items, &before)
	}
	return popped
}

// pushBack returns the command that puts popped elements back at their end. If the list has ended with them, it gets its TTL again.
func pushBack(name []byte, d direction, popped []Reply, before *clientop.GuardedValue) *Command {
	expiry := syntax.Expiry{At: before.Expires, TTL: before.TTL}
	if expiry.TTL == 0 {
		expiry.TTL = before.Left
	}
	c := changeOf(name, "lpush", func(k *key, _ [][]byte) Reply {
		var elements [][]byte
		for _, element := range slices.Backward(popped) {
			elements = append(elements, element.Data)
		}
		hasEnded := !k.Exists()
		reply := push(d)(k, elements)
		if hasEnded {
			k.Expires, k.TTL, k.Left = expiry.At, expiry.TTL, expiry.TTL
		}
		return reply
	}, nil)
	return &c
}

func blpop(d direction) atomicHandler {
	return func(vs *Values, keys [][]byte, env Env) Reply {
		return vs.popFirst(kinds.List, keys, env, func(name []byte) Reply {
			popped := vs.popElements(name, d, []byte("1"), env)
			if popped.Kind == KindError {
				return popped
			}
			return Array(Bulk(name), popped.Items[0])
		})
	}
}

func lmpop(vs *Values, args [][]byte, env Env) Reply {
	keys, options := splitCounted(args)
	d, n, line := parseMultiPop(options, "left", "right")
	if line != "" {
		return Error(line)
	}
	return vs.popFirst(kinds.List, keys, env, func(name []byte) Reply {
		popped := vs.popElements(name, d, n, env)
		if popped.Kind == KindError {
			return popped
		}
		return Array(Bulk(name), popped)
	})
}

func lmove(vs *Values, args [][]byte, env Env) Reply {
	from, ok1 := parseEnd(args[2], "left", "right")
	to, ok2 := parseEnd(args[3], "left", "right")
	if !ok1 || !ok2 {
		return Error(syntax.ErrSyntax)
	}
	return vs.move(args[:2], from, to, env)
}

// move moves an element from an end of the first key to an end of the second one.
func (vs *Values) move(keys [][]byte, from, to direction, env Env) Reply {
	source, destination := keys[0], keys[1]
	moved := vs.popFirst(kinds.List, keys[:1], env, func([]byte) Reply {
		if bytes.Equal(source, destination) {
			return vs.change(source, "lmove", env, rotateList(from, to))
		}
		undo := vs.markKeys(keys, env)
		element := vs.change(source, "lmove", env, lpop(from))
		if element.Kind == KindError {
			return element
		}
		if pushed := vs.change(destination, "lmove", env, push(to), element.Data); pushed.Kind == KindError { // it is full, or has another type
			undo()
			return pushed
		}
		return element
	})
	if moved.Kind == KindNullArray {
		return Reply{}
	}
	return moved
}

// rotateList moves an element within a list, which keeps its TTL even if that is its only element.
func rotateList(from, to direction) handler {
	return func(k *key, _ [][]byte) Reply {
		return k.withList(func(l list) Reply {
			first, end := from.ranks(0, l.Len(), 0, 1)
			element := l.slice(first, end)[0]
			l.Replace(first, end)
			at, _ := to.ranks(0, l.Len(), 0, 0)
			l.Replace(at, at, element)
			return l.save(excerpt(element))
		})
	}
}

func bzpop(d direction) atomicHandler {
	return func(vs *Values, keys [][]byte, env Env) Reply {
		return vs.popFirst(kinds.SortedSet, keys, env, func(name []byte) Reply {
			popped := vs.change(name, "zpopmin", env, zpop(d))
			if popped.Kind == KindError {
				return popped
			}
			return Array(Bulk(name), popped.Items[0], popped.Items[1])
		})
	}
}

func zmpop(vs *Values, args [][]byte, env Env) Reply {
	keys, options := splitCounted(args)
	d, n, line := parseMultiPop(options, "min", "max")
	if line != "" {
		return Error(line)
	}
	return vs.popFirst(kinds.SortedSet, keys, env, func(name []byte) Reply {
		popped := vs.change(name, "zmpop", env, zpop(d), n)
		if popped.Kind == KindError {
			return popped
		}
		pairs := Array() // they are nested in RESP2 too
		for pair := range slices.Chunk(popped.Items, 2) {
			pairs.Items = append(pairs.Items, Array(pair...))
		}
		return Array(Bulk(name), pairs)
	})
}
