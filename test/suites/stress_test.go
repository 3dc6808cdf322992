package main

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// failsInSecondRun counts its runs in a file in the package's folder.
const failsInSecondRun = `package p

import (
	"os"
	"testing"
)

func TestFlaky(t *testing.T) {
	runs, _ := os.ReadFile("runs")
	os.WriteFile("runs", append(runs, 'x'), 0o600)
	if len(runs) == 1 {
		t.Error("bad luck")
	}
}`

func TestStress(t *testing.T) {
	long.Only(t)
	// The folders have the same name, and so have the test programs.
	root := newModule(t, map[string]string{
		"flaky/p/p_test.go":  failsInSecondRun,
		"steady/p/p_test.go": `package p; import "testing"; func TestSteady(*testing.T) {}`,
	})
	var out strings.Builder
	err := stress(t.Context(), root, []string{"-rounds=3", "-load=1"}, &out)
	if want := "tests have failed:\nround 2: m/flaky/p: TestFlaky"; err == nil || err.Error() != want {
		t.Errorf("got the error %v, want %q", err, want)
	}
	for _, want := range []string{"bad luck", "round 3 of 3: 0 of 2 packages failed", "3 of 3 rounds completed, with 1 failures"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("the output lacks %q:\n%s", want, &out)
		}
	}

	if err := stress(t.Context(), root, []string{"-load=0"}, &out); err != nil {
		t.Errorf("tests that pass: %v", err)
	}
	if err := stress(t.Context(), root, []string{"-load=0", "-for=1ns"}, &out); err == nil || !strings.Contains(err.Error(), "have not run") {
		t.Errorf("without time for one round: got the error %v", err)
	}
}
