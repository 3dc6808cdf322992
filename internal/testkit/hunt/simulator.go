package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/dynamo-kv/dynamo/internal/osutil/safefile"
)

const (
	// seedTimeout is the real time after which a seed counts as failed. A seed usually takes ten seconds, and seldom two minutes.
	seedTimeout = 20 * time.Minute

	// maxViolationLength limits the characters of a violation, so that the output stays readable. A replay prints all of it.
	maxViolationLength = 300
)

// errStopped says that a seed has no result, because the hunt was stopped.
var errStopped = errors.New("the hunt was stopped")

// simulator is a copy of the test program of package sim. Each seed runs in its own process, so a seed that hangs or exhausts
// the memory does not end the hunt.
type simulator struct {
	program string
	flags   []string // which turn on features
}

// newSimulator returns the simulator of a commit, and builds it unless the folder has it.
func newSimulator(ctx context.Context, commit, folder string, features []string) (*simulator, error) {
	s := &simulator{program: filepath.Join(folder, "sim.test")}
	for _, feature := range features {
		s.flags = append(s.flags, "-sim."+feature)
	}
	if _, err := os.Stat(s.program); err != nil {
		if err := build(ctx, commit, s.program); err != nil {
			return nil, err
		}
	}
	if _, err := output(ctx, s.program, append([]string{"-test.run=^$"}, s.flags...)...); err != nil {
		return nil, fmt.Errorf("the simulator does not start with the features %v: %w", features, err)
	}
	return s, nil
}

// build compiles the simulator, if the working tree has the code of the commit.
func build(ctx context.Context, commit, program string) error {
	changed, err := output(ctx, "git", "diff", "--name-only", commit, "--", "*.go", "go.mod")
	if err != nil {
		return err
	}
	untracked, err := output(ctx, "git", "ls-files", "--others", "--exclude-standard", "--", "*.go")
	if err != nil {
		return err
	}
	if files := strings.Fields(changed + " " + untracked); len(files) > 0 {
		return fmt.Errorf("a hunt tests a commit, but these files differ from %s; commit or stash them: %s", commit[:8], strings.Join(files, ", "))
	}
	fmt.Println("building", program)
	unfinished := program + ".new"
	if _, err := output(ctx, "go", "test", "-c", "-vet=off", "-o", unfinished, "./internal/testkit/sim"); err != nil {
		return err
	}
	return safefile.Rename(unfinished, program)
}

// resolveCommit returns the full name of a commit.
func resolveCommit(ctx context.Context, revision string) (string, error) {
	return output(ctx, "git", "rev-parse", "--verify", "--end-of-options", revision+"^{commit}")
}

// output runs a program, and returns what it has printed.
func output(ctx context.Context, program string, args ...string) (string, error) {
	var diagnostics strings.Builder
	cmd := exec.CommandContext(ctx, program, args...)
	cmd.Stderr = &diagnostics
	printed, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", cmd, err, diagnostics.String())
	}
	return strings.TrimSpace(string(printed)), nil
}

// replayCommand returns a command that shows a failure with the fewest faults that cause it.
func (s *simulator) replayCommand() string {
	return strings.Join(slices.Concat([]string{s.program, "-test.run=TestSeed$"}, s.flags, []string{"-sim.seed=SEED"}), " ")
}

// run simulates one seed.
func (s *simulator) run(ctx context.Context, seed uint64) (result, error) {
	args := []string{"-test.run=^TestSeed$", fmt.Sprint("-test.timeout=", seedTimeout), "-sim.shrink=0", fmt.Sprint("-sim.seed=", seed)}
	cmd := exec.CommandContext(ctx, s.program, append(args, s.flags...)...)
	cmd.Env = append(os.Environ(), "GOMAXPROCS=1") // each worker has one core
	printed, err := cmd.CombinedOutput()
	var exit *exec.ExitError
	switch {
	case err == nil:
		return result{Seed: seed}, nil
	case ctx.Err() != nil:
		return result{}, errStopped
	case !errors.As(err, &exit):
		return result{}, err
	case wasInterrupted(exit): // a terminal signals all processes, and this one may end before ctx does
		return result{}, errStopped
	}
	return failureOf(seed, string(printed), exit), nil
}

func wasInterrupted(exit *exec.ExitError) bool {
	status, ok := exit.Sys().(syscall.WaitStatus)
	return ok && status.Signaled() && (status.Signal() == syscall.SIGINT || status.Signal() == syscall.SIGTERM)
}

// violationLine matches a line with a sim.Violation, and its checker.
var violationLine = regexp.MustCompile(`(?m)^\s*(\[([A-Za-z ]+)\] at .*)$`)

// failureOf returns the result of a simulator that has failed. If it has printed no violation, the checker is named "crash".
func failureOf(seed uint64, printed string, exit error) result {
	r := result{Seed: seed}
	for _, match := range violationLine.FindAllStringSubmatch(printed, -1) {
		if r.Violation == "" {
			r.Violation = match[1]
		}
		if !slices.Contains(r.Checkers, match[2]) {
			r.Checkers = append(r.Checkers, match[2])
		}
	}
	if r.Violation == "" {
		firstLine, _, _ := strings.Cut(printed, "\n")
		r.Checkers = []string{"crash"}
		r.Violation = fmt.Sprintf("[crash] %v: %s", exit, firstLine)
	}
	r.Violation = fmt.Sprintf("%.*s", maxViolationLength, r.Violation)
	return r
}
