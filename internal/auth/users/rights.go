package users

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// Rights has the prefixes of the keys that each right is for. The empty prefix stands for all keys.
type Rights [core.Rights][]string

// has reports whether a right covers a key, or all keys that begin with a prefix.
func (r *Rights) has(right core.Right, keys string) bool {
	return slices.ContainsFunc(r[right], func(prefix string) bool { return strings.HasPrefix(keys, prefix) })
}

// ParseRights returns the rights in texts such as "admin" and "read=cart/,user/".
func ParseRights(texts []string) (rights Rights, err error) {
	for _, text := range texts {
		name, list, limited := strings.Cut(text, "=")
		right := core.RightRead
		for right < core.Rights && right.String() != strings.ToLower(name) {
			right++
		}
		if right == core.Rights {
			return rights, fmt.Errorf("%s is not a right; write read, write or admin for all keys, or add prefixes of keys, as in read=cart/,user/", shorten(escape(text)))
		}
		prefixes := []string{""}
		if limited {
			if prefixes, err = parsePrefixes(list); err != nil {
				return rights, fmt.Errorf("%s: %w", shorten(escape(text)), err)
			}
		}
		rights[right] = append(rights[right], prefixes...)
	}
	for right := range rights {
		slices.Sort(rights[right])
		rights[right] = slices.Compact(rights[right])
	}
	return rights, nil
}

func parsePrefixes(list string) (prefixes []string, err error) {
	for escaped := range strings.SplitSeq(list, ",") {
		prefix, err := url.PathUnescape(escaped)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%w; write %% as %%25", err)
		case prefix == "":
			return nil, fmt.Errorf("a prefix is empty; leave out the = for all keys")
		case len(prefix) > id.MaxKeyBytes:
			return nil, fmt.Errorf("a prefix has %d bytes; keys have at most %d", len(prefix), id.MaxKeyBytes)
		}
		prefixes = append(prefixes, prefix)
	}
	return prefixes, nil
}

// String returns the rights as ParseRights reads them, with spaces between them.
func (r *Rights) String() string {
	var texts []string
	for right, prefixes := range r {
		if len(prefixes) > 0 {
			texts = append(texts, format(core.Right(right), prefixes))
		}
	}
	return strings.Join(texts, " ")
}

func format(right core.Right, prefixes []string) string {
	if slices.Contains(prefixes, "") {
		return right.String()
	}
	escaped := make([]string, len(prefixes))
	for i, prefix := range prefixes {
		escaped[i] = escape(prefix)
	}
	return right.String() + "=" + strings.Join(escaped, ",")
}

// escape percent-encodes what cannot be seen, and what has a meaning in the file.
func escape(text string) string {
	var b strings.Builder
	for len(text) > 0 {
		r, n := utf8.DecodeRuneInString(text)
		if r == utf8.RuneError && n == 1 || !unicode.IsPrint(r) || strings.ContainsRune(" %,#", r) {
			for _, c := range []byte(text[:n]) {
				fmt.Fprintf(&b, "%%%02X", c)
			}
		} else {
			b.WriteString(text[:n])
		}
		text = text[n:]
	}
	return b.String()
}

// maxShown limits the bytes of a key or of a list of rights in a message.
const maxShown = 200

// shorten returns a text for a message.
func shorten(text string) string {
	if len(text) <= maxShown {
		return text
	}
	return strings.ToValidUTF8(text[:maxShown], "") + "…"
}
