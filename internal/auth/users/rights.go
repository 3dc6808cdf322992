package users

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

// Rights has the grants of each right, sorted by their databases.
type Rights [clientop.Rights][]grant

// grant covers the keys with a prefix in some databases. The empty prefix stands for all keys.
type grant struct {
	databases kvstore.Databases
	prefix    string
}

// databasesOf returns the databases in which a right covers a key, or all keys that begin with a prefix.
func (r *Rights) databasesOf(right clientop.Right, keys string) (covered kvstore.Databases) {
	for _, g := range r[right] {
		if strings.HasPrefix(keys, g.prefix) {
			covered |= g.databases
		}
	}
	return withImplied(covered)
}

// ParseRights returns the rights in texts of the users file, such as "admin", "read=cart/,user/" and "write@2-4=page:".
func ParseRights(texts []string) (Rights, error) { return parseRights(texts, inFile()) }

// ParseTypedRights is ParseRights for the arguments of a command, in which databases have the numbers of Redis clients.
func ParseTypedRights(texts []string) (Rights, error) { return parseRights(texts, forPeople()) }

func parseRights(texts []string, numbers numbering) (rights Rights, err error) {
	for _, text := range texts {
		if err := rights.add(text, numbers); err != nil {
			return rights, err
		}
	}
	for right := range rights {
		slices.SortFunc(rights[right], func(a, b grant) int {
			return cmp.Or(cmp.Compare(a.databases, b.databases), cmp.Compare(a.prefix, b.prefix))
		})
		rights[right] = slices.Compact(rights[right])
	}
	return rights, nil
}

// add parses one right, and adds it.
func (r *Rights) add(text string, numbers numbering) (err error) {
	shown := shorten(escape(text))
	head, prefixList, hasPrefixes := strings.Cut(text, "=")
	// The databases come before the "=", so releases up to 0.7 see an unknown right and refuse the file.
	name, databaseList, hasDatabases := strings.Cut(head, "@")
	right := clientop.RightRead
	for right < clientop.Rights && right.String() != strings.ToLower(name) {
		right++
	}
	if right == clientop.Rights {
		return fmt.Errorf("%s is not a right; write read, write or admin for all keys, or add prefixes or databases, as in read=cart/,user/ or write@2", shown)
	}
	databases := kvstore.AllDatabases
	if hasDatabases {
		if databases, err = numbers.parse(databaseList); err != nil {
			return fmt.Errorf("%s: %w", shown, err)
		}
	}
	prefixes := []string{""}
	if hasPrefixes {
		if prefixes, err = parsePrefixes(prefixList); err != nil {
			return fmt.Errorf("%s: %w", shown, err)
		}
	}
	for _, prefix := range prefixes {
		r[right] = append(r[right], grant{databases, prefix})
	}
	return nil
}

func parsePrefixes(list string) (prefixes []string, err error) {
	for escaped := range strings.SplitSeq(list, ",") {
		prefix, err := url.PathUnescape(escaped)
		switch {
		case err != nil:
			return nil, fmt.Errorf("%w; write %% as %%25", err)
		case prefix == "":
			return nil, fmt.Errorf("a prefix is empty; omit the = for all keys")
		case len(prefix) > id.MaxKeyBytes:
			return nil, fmt.Errorf("a prefix has %d bytes; keys have at most %d", len(prefix), id.MaxKeyBytes)
		}
		prefixes = append(prefixes, prefix)
	}
	return prefixes, nil
}

// String returns the rights as ParseRights reads them, with spaces between them.
func (r *Rights) String() string { return r.text(inFile()) }

// Describe returns the rights as ParseTypedRights reads them, with spaces between them.
func (r *Rights) Describe() string { return r.text(forPeople()) }

func (r *Rights) text(numbers numbering) string {
	var texts []string
	for right, grants := range r {
		var prefixes []string
		for i, g := range grants {
			prefixes = append(prefixes, g.prefix)
			if i+1 == len(grants) || grants[i+1].databases != g.databases {
				texts = append(texts, format(clientop.Right(right), g.databases, prefixes, numbers))
				prefixes = nil
			}
		}
	}
	return strings.Join(texts, " ")
}

func format(right clientop.Right, databases kvstore.Databases, prefixes []string, numbers numbering) string {
	head := right.String()
	if databases != kvstore.AllDatabases {
		head += "@" + numbers.format(databases)
	}
	if slices.Contains(prefixes, "") {
		return head
	}
	escaped := make([]string, len(prefixes))
	for i, prefix := range prefixes {
		escaped[i] = escape(prefix)
	}
	return head + "=" + strings.Join(escaped, ",")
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
