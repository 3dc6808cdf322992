package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
)

// fakeHunt is a hunt of the seeds 100 to 109, of which 102 and 107 fail.
type fakeHunt struct {
	hunt
	printed strings.Builder
	ran     []uint64
	stopAt  uint64 // the seed that is interrupted; 0: none
}

func newFakeHunt(logPath string) *fakeHunt {
	f := &fakeHunt{first: 100, hours: 10, workers: 1, logPath: logPath}
	f.out = &f.printed
	f.simulate = func(ctx context.Context, seed uint64) (result, error) {
		if seed == f.stopAt || ctx.Err() != nil {
			return result{}, errStopped
		}
		f.ran = append(f.ran, seed)
		switch seed {
		case 102:
			return result{Seed: seed, Checkers: []string{"lost write", "trees"}, Violation: "[lost write] x"}, nil
		case 107:
			return result{Seed: seed, Checkers: []string{"trees"}, Violation: "[trees] y"}, nil
		}
		return result{Seed: seed}, nil
	}
	return f
}

func (f *fakeHunt) expect(t *testing.T, ran []uint64, printed string) {
	t.Helper()
	total, err := f.run(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Equal(f.ran, ran) {
		t.Errorf("the seeds %v ran, want %v", f.ran, ran)
	}
	if got := f.printed.String() + total.String(); got != printed {
		t.Errorf("printed:\n%swant:\n%s", got, printed)
	}
}

const wholeHunt = `seed 102: [lost write] x
seed 107: [trees] y
10 hours, 2 failed
     1  lost write
     2  trees
`

func TestStoppedHuntContinues(t *testing.T) {
	log := filepath.Join(t.TempDir(), "hunt.log")
	stopped := newFakeHunt(log)
	stopped.stopAt = 104
	stopped.expect(t, []uint64{100, 101, 102, 103}, "seed 102: [lost write] x\n4 hours, 1 failed\n     1  lost write\n     1  trees\n")
	newFakeHunt(log).expect(t, []uint64{104, 105, 106, 107, 108, 109}, wholeHunt)
	newFakeHunt(log).expect(t, nil, wholeHunt)
}

func TestTornLineRunsAgain(t *testing.T) {
	log := filepath.Join(t.TempDir(), "hunt.log")
	if err := os.WriteFile(log, []byte(`{"seed":101}`+"\n"+`{"seed":102,"chec`), 0o600); err != nil {
		t.Fatal(err)
	}
	newFakeHunt(log).expect(t, []uint64{100, 102, 103, 104, 105, 106, 107, 108, 109}, wholeHunt)
	newFakeHunt(log).expect(t, nil, wholeHunt)
}

func TestSimulatorThatCannotRunEndsTheHunt(t *testing.T) {
	folder := t.TempDir()
	h := newFakeHunt(filepath.Join(folder, "hunt.log"))
	h.simulate = (&simulator{program: filepath.Join(folder, "missing")}).run
	if _, err := h.run(t.Context()); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("got %v, want an error about the missing program", err)
	}
}

func TestFirstSeed(t *testing.T) {
	seeds := map[uint64]bool{}
	for _, commit := range []string{"887eb353", "b7a8b851"} {
		for _, features := range [][]string{nil, {"guarded"}, {"caches"}} {
			seeds[firstSeed(commit, features)] = true
		}
	}
	if len(seeds) != 6 {
		t.Errorf("six hunts have the first seeds %v", seeds)
	}
}

func TestFailureOf(t *testing.T) {
	exit := errors.New("exit status 2")
	for printed, want := range map[string]result{
		`--- FAIL: TestSeed (9.00s)
    sim_test.go:83: seed 7: 1h0m0s, 3→4 nodes
          [lost write] at 1m0s: x is missing
          [lost write] at 2m0s: y is missing
          [trees] at 3m0s: the trees differ
          40 of the 40 faults are enough for [lost write]:
`: {Seed: 7, Checkers: []string{"lost write", "trees"}, Violation: "[lost write] at 1m0s: x is missing"},
		"panic: test timed out after 20m0s\n\ngoroutine 1 [running]:\n": {
			Seed: 7, Checkers: []string{"crash"}, Violation: "[crash] exit status 2: panic: test timed out after 20m0s",
		},
	} {
		if got := failureOf(7, printed, exit); !reflect.DeepEqual(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}
}
