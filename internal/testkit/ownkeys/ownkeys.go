package ownkeys

import (
	"fmt"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/client"
)

// Check runs a program twice on the cluster at addr. The second run must add keys, and leave those of the first as they are.
// A program that passes chooses new names in each run, so it does not meet the keys of an application either.
func Check(t *testing.T, addr string, run func()) {
	t.Helper()
	c, err := client.New(t.Context(), []string{addr}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	run()
	first := describeKeys(t, c)
	run()
	second := describeKeys(t, c)
	if len(second) <= len(first) {
		t.Errorf("the second run has added no key to %q", first)
	}
	for _, key := range first {
		if !slices.Contains(second, key) {
			t.Errorf("the second run has changed %s", key)
		}
	}
}

// describeKeys returns the ordinary and the guarded keys with their versions, and the names of the collections.
func describeKeys(t *testing.T, c *client.Client) (all []string) {
	t.Helper()
	note := func(text string, err error) bool {
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, text)
		return true
	}
	noteEntry := func(e client.Entry, err error) bool {
		return note(fmt.Sprint(e.Key, " ", e.Context.Token(), e.Version, e.Members, e.Fields, e.Expires), err)
	}
	c.Entries(t.Context(), "")(noteEntry)
	c.GuardedEntries(t.Context(), "")(noteEntry)
	c.Collections(t.Context(), "")(note)
	return all
}
