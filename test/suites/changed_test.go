package main

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func commit(t *testing.T, root string) {
	t.Helper()
	for _, args := range [][]string{
		{"init", "--quiet"},
		{"add", "--all"},
		{"-c", "user.name=test", "-c", "user.email=test@example.org", "-c", "commit.gpgsign=false", "commit", "--quiet", "--message=change"},
	} {
		if _, err := output(t.Context(), root, "git", args...); err != nil {
			t.Fatal(err)
		}
	}
}

func TestSelectChanged(t *testing.T) {
	root := newModule(t, map[string]string{
		"a/a_test.go":         "package a\nfunc TestSame() {}\nfunc TestCommitted() {}\nfunc TestDeleted() {}",
		"a/helper_test.go":    "package a\nfunc helper() {}",
		"a/user_test.go":      "package a\nfunc TestUsesHelper() { helper() }",
		"data/data_test.go":   "package data\nfunc TestReads() { open(`testdata/a.txt`) }\nfunc TestOther() {}",
		"data/testdata/a.txt": "old",
		"old/old_test.go":     "package old\nfunc TestMoved() {}",
		"product/p.go":        "package p",
		"product/p_test.go":   "package p\nfunc TestProduct() {}",
	})
	commit(t, root)
	write(t, root, map[string]string{"a/a_test.go": "package a\n// A new comment.\nfunc TestSame() {}\nfunc TestCommitted() { _ = 1 }"})
	commit(t, root)
	if err := os.RemoveAll(filepath.Join(root, "old")); err != nil {
		t.Fatal(err)
	}
	write(t, root, map[string]string{
		"a/helper_test.go":    "package a\nfunc helper() { _ = 2 }",
		"a/tier3_test.go":     "//go:build tier3\n\npackage a\nfunc TestTier3() {}",
		"data/testdata/a.txt": "new",
		"moved/moved_test.go": "package moved\nfunc TestMoved() {}\nfunc TestUntracked() {}",
		"product/p.go":        "package p\nconst changed = true",
	})

	packages, err := listPackages(t.Context(), root, "")
	if err != nil {
		t.Fatal(err)
	}
	for base, inA := range map[string]string{"HEAD~1": "m/a: TestCommitted TestUsesHelper", "HEAD": "m/a: TestUsesHelper"} {
		c, err := changesSince(t.Context(), root, base)
		if err != nil {
			t.Fatal(err)
		}
		selected, err := c.selectFrom(packages)
		if err != nil {
			t.Fatal(err)
		}
		wantSelected(t, selected, inA, "m/data: TestReads", "m/moved: TestUntracked")
		if got, want := c.testFilesOutside(packages), []string{filepath.Join(root, "a", "tier3_test.go")}; !slices.Equal(got, want) {
			t.Errorf("left out %q, want %q", got, want)
		}
	}
	if _, err := changesSince(t.Context(), root, "unknown"); err == nil {
		t.Error("an unknown commit is accepted")
	}
}
