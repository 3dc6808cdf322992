package replica

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// rootPage is the number of a tree's root. A partition without rows has no pages.
const rootPage = 0

// maxPageDepth is more than any tree can reach. It ends the way through damaged pages that form a circle.
const maxPageDepth = 64

// errNoPage means that the disk has lost a page.
var errNoPage = fmt.Errorf("%w: a page of rows is missing", kvstore.ErrDamaged)

type pageName struct {
	partition ring.Partition
	number    uint64
}

// rowTrees has a B+ tree for each partition of a shard. Empty pages are removed, and others are never joined.
type rowTrees struct {
	get     func(key []byte) ([]byte, error) // reads the store
	maxKeys int                              // of a page
	cache   *pageCache
	changed []pageName // since takeChanged
}

// load returns a page, which the caller may change if it then calls change.
func (t *rowTrees) load(name pageName) (*page, error) {
	if pg := t.cache.get(name); pg != nil {
		return pg, nil
	}
	value, err := t.get(kvstore.RowIndexKey(name.partition, kvstore.RowPage, name.number))
	pg := new(page)
	switch missing := errors.Is(err, kvstore.ErrNotFound); {
	case missing && name.number == rootPage:
	case missing:
		return nil, errNoPage
	case err != nil:
		return nil, err
	default:
		if pg, err = decodePage(value); err != nil {
			return nil, fmt.Errorf("%w: %w", kvstore.ErrDamaged, err)
		}
	}
	t.cache.put(name, pg)
	return pg, nil
}

// change notes that a page must be stored, or removed if it has no keys.
func (t *rowTrees) change(name pageName, pg *page) {
	t.cache.put(name, pg)
	t.changed = append(t.changed, name)
}

// takeChanged calls f with the write for each page that has changed.
func (t *rowTrees) takeChanged(f func(kvstore.Write)) {
	slices.SortFunc(t.changed, func(a, b pageName) int {
		return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(a.number, b.number))
	})
	for _, name := range slices.Compact(t.changed) {
		w := kvstore.Write{Key: kvstore.RowIndexKey(name.partition, kvstore.RowPage, name.number), Delete: true}
		if pg := t.cache.get(name); len(pg.keys) > 0 {
			w.Value, w.Delete = pg.encode(), false
		}
		f(w)
	}
	t.changed = t.changed[:0]
}

// level is a page on the way from the root to a key, and the index of the key or of its child.
type level struct {
	name pageName
	*page
	at int
}

// find returns the way from a page to the leaf for a key, and whether that has the key.
func (t *rowTrees) find(name pageName, key string) (way []level, found bool, err error) {
	way = make([]level, 0, 4)
	for len(way) < maxPageDepth {
		pg, err := t.load(name)
		if err != nil {
			return nil, false, err
		}
		if pg.children == nil {
			at, found := slices.BinarySearch(pg.keys, key)
			return append(way, level{name, pg, at}), found, nil
		}
		at := pg.childFor(key)
		way, name.number = append(way, level{name, pg, at}), pg.children[at]
	}
	return nil, false, errNoPage
}

// insert adds a key, unless the tree has it.
func (t *rowTrees) insert(p ring.Partition, key string) error {
	way, found, err := t.find(pageName{p, rootPage}, key)
	if err != nil || found {
		return err
	}
	root, l := way[0], way[len(way)-1]
	l.keys = slices.Insert(l.keys, l.at, key)
	add := func(pg *page) uint64 {
		root.next++
		t.change(root.name, root.page)
		t.change(pageName{p, root.next}, pg)
		return root.next
	}
	for t.change(l.name, l.page); len(l.keys) > t.maxKeys || l.size() > pageBytes; t.change(l.name, l.page) {
		lowest, upper := l.split()
		if way = way[:len(way)-1]; len(way) == 0 { // the root keeps its number, so both halves move
			root.keys, root.children = []string{"", lowest}, []uint64{add(&page{keys: root.keys, children: root.children}), add(upper)}
			break
		}
		l = way[len(way)-1]
		l.keys, l.children = slices.Insert(l.keys, l.at+1, lowest), slices.Insert(l.children, l.at+1, add(upper))
	}
	return nil
}

// remove removes a key, if the tree has it.
func (t *rowTrees) remove(p ring.Partition, key string) error {
	way, found, err := t.find(pageName{p, rootPage}, key)
	if !found {
		return err
	}
	for _, l := range slices.Backward(way) {
		t.change(l.name, l.page)
		if len(l.keys) == 1 {
			*l.page = page{}
			continue
		}
		if l.keys = slices.Delete(l.keys, l.at, l.at+1); l.children != nil {
			l.keys[0], l.children = "", slices.Delete(l.children, l.at, l.at+1)
		}
		break
	}
	return nil
}

// keyWalk collects the first keys in [from, to).
type keyWalk struct {
	from, to string
	reverse  bool
	most     int
	keys     []string
}

// walk adds the keys below a page that is at a depth of its tree.
func (t *rowTrees) walk(name pageName, depth int, w *keyWalk) error {
	pg, err := t.load(name)
	if err != nil || depth == maxPageDepth {
		return cmp.Or(err, errNoPage)
	}
	first, _ := slices.BinarySearch(pg.keys, w.from)
	end, _ := slices.BinarySearch(pg.keys, w.to)
	if pg.children != nil {
		first = pg.childFor(w.from)
	}
	for n := 0; n < end-first && len(w.keys) < w.most && err == nil; n++ {
		i := first + n
		if w.reverse {
			i = end - 1 - n
		}
		if pg.children == nil {
			w.keys = append(w.keys, pg.keys[i])
		} else {
			err = t.walk(pageName{name.partition, pg.children[i]}, depth+1, w)
		}
	}
	return err
}
