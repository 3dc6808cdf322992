package contract_test

import (
	"errors"
	"iter"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// pages returns the pages of a list with the keys a to e. The second one is empty.
func pages(cursor string) (keys []string, next string, err error) {
	switch cursor {
	case "":
		return []string{"a", "b"}, "1", nil
	case "1":
		return nil, "2", nil
	case "2":
		return []string{"c", "d"}, "3", nil
	case "3":
		return []string{"e"}, "", nil
	}
	return nil, "", errors.New("no such page")
}

// read returns up to most keys of a list, and its error.
func read(list iter.Seq2[string, error], most int) (keys []string, err error) {
	for key, failed := range list {
		if failed != nil {
			err = errors.Join(err, failed)
			continue // the list must end by itself
		}
		if keys = append(keys, key); len(keys) == most {
			break
		}
	}
	return keys, err
}

func TestKeys(t *testing.T) {
	list := contract.Pages(nil, pages)
	for range 2 { // each iteration begins again
		if keys, err := read(list, 9); err != nil || !slices.Equal(keys, []string{"a", "b", "c", "d", "e"}) {
			t.Errorf("the keys are %q, %v", keys, err)
		}
	}
}

// A list that has ended early continues with its cursor. It repeats keys, and leaves none out.
func TestKeysContinue(t *testing.T) {
	var cursor string
	list := contract.Pages(&cursor, pages)
	for _, want := range [][]string{{"a", "b"}, {"a", "b", "c"}, {"c", "d"}, {"c", "d", "e"}} {
		keys, err := read(list, len(want))
		if err != nil || !slices.Equal(keys, want) {
			t.Errorf("the keys are %q, %v; want %q", keys, err, want)
		}
	}
	if _, err := read(list, 9); err != nil || cursor != "" {
		t.Errorf("the cursor after the list is %q, %v", cursor, err)
	}
}

// A failed page ends the list, and its cursor stays at that page.
func TestKeysFail(t *testing.T) {
	down, cursor := errors.New("down"), ""
	fails := true
	list := contract.Pages(&cursor, func(at string) ([]string, string, error) {
		if at == "2" && fails {
			return nil, "", down
		}
		return pages(at)
	})
	keys, err := read(list, 9)
	if !errors.Is(err, down) || !slices.Equal(keys, []string{"a", "b"}) || cursor != "2" {
		t.Errorf("the keys are %q, %v, and the cursor is %q", keys, err, cursor)
	}
	fails = false
	if keys, err = read(list, 9); err != nil || !slices.Equal(keys, []string{"c", "d", "e"}) {
		t.Errorf("then the keys are %q, %v", keys, err)
	}
}
