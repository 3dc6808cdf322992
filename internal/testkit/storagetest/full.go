package storagetest

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/storage"
)

// Full tests an engine with a memory limit of at least a few kilobytes.
func Full(t *testing.T, limit int64, open Open) {
	for name, test := range map[string]func(*testing.T, int64, storage.Engine){
		"RefusesWhole": testRefusesWholeBatch,
		"TakesNoMore":  testStaysBelowLimit,
		"GoesOn":       testContinuesWhenFull,
	} {
		t.Run(name, func(t *testing.T) {
			e := open(t)
			t.Cleanup(func() { mustClose(t, e) })
			test(t, limit, e)
		})
	}
}

// fillUp writes pairs until one is refused, and returns how many were accepted.
func fillUp(t *testing.T, limit int64, e storage.Engine) (taken int) {
	t.Helper()
	value := strings.Repeat("v", int(limit/50))
	for ; taken <= 50; taken++ {
		err := storage.Commit(e, kvstore.Sync, set(fmt.Sprintf("key %02d", taken), value))
		if errors.Is(err, storage.ErrFull) {
			return taken
		}
		must(t, "commit", err)
	}
	t.Fatalf("%d values of a fiftieth of the limit were accepted", taken)
	return 0
}

func testRefusesWholeBatch(t *testing.T, limit int64, e storage.Engine) {
	large := strings.Repeat("v", int(limit))
	err := storage.Commit(e, kvstore.Sync, set("small", "1"), kvstore.Write{Key: []byte("absent"), Delete: true}, set("large", large), set("small", "2"))
	if !errors.Is(err, storage.ErrFull) || errors.Is(err, storage.ErrFailed) || !strings.Contains(err.Error(), fmt.Sprint(limit)) {
		t.Errorf("a batch above the limit of %d bytes completed with %v", limit, err)
	}
	if found := all(t, e); len(found) != 0 {
		t.Errorf("a part of the refused batch exists: %d keys", len(found))
	}
	if s := e.Stats(); s.MemoryBytes != 0 || s.Commits != 0 {
		t.Errorf("the refused batch is counted: %+v", s)
	}
}

func testStaysBelowLimit(t *testing.T, limit int64, e storage.Engine) {
	n := fillUp(t, limit, e)
	if n < 25 {
		t.Errorf("only %d values of a fiftieth of the limit were accepted", n)
	}
	if got := e.Stats().MemoryBytes; got > limit {
		t.Errorf("the engine uses %d bytes; the limit is %d", got, limit)
	}
	if found := all(t, e); len(found) != n {
		t.Errorf("%d keys exist, want %d", len(found), n)
	}
}

func testContinuesWhenFull(t *testing.T, limit int64, e storage.Engine) {
	n := fillUp(t, limit, e)
	value, _ := get(t, e, "key 00")
	for name, w := range map[string]kvstore.Write{
		"a value of the same size": set("key 00", strings.Repeat("w", len(value))),
		"a smaller value":          set("key 01", "less"),
		"a removal":                {Key: []byte("key 02"), Delete: true},
		"a removal of nothing":     {Key: []byte("absent"), Delete: true},
	} {
		check(t, name+" is refused", storage.Commit(e, kvstore.Sync, w))
	}
	check(t, "an empty batch is refused", storage.Commit(e, kvstore.Sync))
	check(t, "a value that replaces a removed one is refused", storage.Commit(e, kvstore.Sync, set("another", value)))
	if found := all(t, e); len(found) != n {
		t.Errorf("%d keys exist, want %d", len(found), n)
	}
}
