package store_test

import (
	"errors"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/store"
)

func TestResolvers(t *testing.T) {
	at := func(data string, sec int64) store.Version {
		return store.Version{Data: []byte(data), Timestamp: time.Unix(sec, 0)}
	}
	siblings := []store.Version{at("b,a", 2), at("c,b", 3), at("", 1), at("d", 3)}
	for range len(siblings) {
		siblings = append(siblings[1:], siblings[0])
		if v, err := store.LastWriteWins(siblings); err != nil || string(v) != "d" {
			t.Errorf("the last write is %q, %v", v, err)
		}
		if v, err := store.Union(",")(siblings); err != nil || string(v) != "a,b,c,d" {
			t.Errorf("the union is %q, %v", v, err)
		}
	}
	fail := errors.New("mine")
	broken := store.Modify(func([]store.Version) ([]byte, error) { return nil, fail }, func(v []byte) ([]byte, error) { return v, nil })
	if _, err := broken(siblings); !errors.Is(err, fail) {
		t.Errorf("a resolver that fails: %v", err)
	}
	if v, err := broken(nil); err != nil || v != nil {
		t.Errorf("a key that does not exist: %q, %v", v, err)
	}
}
