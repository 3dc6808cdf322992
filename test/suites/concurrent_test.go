package main

import (
	"slices"
	"testing"
)

func TestSelectConcurrent(t *testing.T) {
	root := newModule(t, map[string]string{
		"caller/p_test.go":    `package p; func TestP() { serve(t.Context()) }`,
		"channel/p_test.go":   `package p; var c chan int`,
		"goroutine/p.go":      `package p; func f() { go f() }`,
		"goroutine/p_test.go": `package p`,
		"lock/p_test.go":      `package p_test; import "sync"`,
		"tagged/p_test.go":    "//go:build race\n\npackage p\nimport \"sync\"",

		"pure/p.go":      `package p; import "net/netip"`,
		"pure/p_test.go": `package p; func TestP() {}`,
		"untested/p.go":  `package p; func f() { go f() }`,
	})
	got, err := selectConcurrent(t.Context(), root, "race")
	if want := []string{"m/caller", "m/channel", "m/goroutine", "m/lock", "m/tagged"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q and the error %v, want %q", got, err, want)
	}
}
