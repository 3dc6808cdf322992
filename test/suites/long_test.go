package main

import (
	"slices"
	"testing"
)

func TestSelectLong(t *testing.T) {
	root := newModule(t, map[string]string{
		"long/on.go":                        "//go:build long\n\npackage long\nconst On = true",
		"long/off.go":                       "//go:build !long\n\npackage long\nconst On = false",
		"internal/testkit/seeded/seeded.go": `package seeded; import _ "m/long"`,
		"suite/suite.go":                    `package contract; import "m/long"; func Run() bool { return long.On }`,
		"suite/suite_test.go":               `package contract; func TestOfChangedPackage() {}`,

		"a/a_test.go": `package a
			import ("m/long"; "m/suite"; "pgregory.net/rapid"; _ "m/internal/testkit/seeded")
			var size = long.On
			func helper() { _ = size }
			type fake[T any] struct{}
			func (*fake[T]) Read() { helper() }
			func TestSame() { _ = 1 }
			func TestDirect() { _ = long.On }
			func TestVariable() { _ = size }
			func TestInterface() { use(fake[int]{}) }
			func TestSuite() { contract.Run() }
			func TestProperty() { rapid.Check() }`,
		"a/other_test.go": `package a; import sizes "m/long"; func FuzzHelper() { helper() }; func ExampleAlias() { _ = sizes.On }`,
		"a/long_test.go":  "//go:build long\n\npackage a\nfunc TestAdded() {}",

		"blank/import_test.go": `package blank; import _ "m/suite"`,
		"blank/blank_test.go":  `package blank; func TestAfterImport() {}`,
		"main/main_test.go":    `package main; import "m/long"; func TestMain() { _ = long.On }; func TestAfterMain() {}`,
		"new/new_test.go":      "//go:build long\n\npackage new\nfunc TestAdded() {}",
		"same/same_test.go":    `package same; func TestSame() {}`,
	})
	selected, err := selectLong(t.Context(), root)
	if err != nil {
		t.Fatal(err)
	}
	wantSelected(t, selected,
		"m/a: ExampleAlias FuzzHelper TestAdded TestDirect TestInterface TestProperty TestSuite TestVariable",
		"m/blank: TestAfterImport",
		"m/main: TestAfterMain",
		"m/new: TestAdded",
		"m/suite: TestOfChangedPackage",
	)
}

func TestArgumentsNameEachTestOnce(t *testing.T) {
	got := testArguments([]selection{
		{goPackage{ImportPath: "m/a"}, []string{"TestB", "TestC"}},
		{goPackage{ImportPath: "m/b"}, []string{"TestA", "TestB"}},
	})
	if want := []string{"-run", "^(TestA|TestB|TestC)$", "m/a", "m/b"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
