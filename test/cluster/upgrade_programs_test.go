//go:build upgrade

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"sync"
	"testing"
	"time"

	compiled "github.com/dynamo-kv/dynamo/test/internal/program"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

// program is a program of dynamo.
type program struct {
	release string // short commit, or "present" for the working tree
	path    string
}

// programBuild builds a program.
type programBuild = func() (program, error)

// build builds programs at the same time.
func build(t *testing.T, builds ...programBuild) []program {
	t.Helper()
	all := make([]program, len(builds))
	eachBy(t, len(builds), len(builds), func(i int) (err error) {
		all[i], err = builds[i]()
		return err
	})
	return all
}

// releasedProgram returns the build of a release.
func releasedProgram(commit string) programBuild {
	return sync.OnceValues(func() (program, error) {
		path, err := released.Cached(context.Background(), commit)
		return program{released.Short(commit), path}, err
	})
}

// The programs are built once for all tests, and only if a test needs them.
var (
	latestProgram  = releasedProgram(released.LatestCommit())
	ninthProgram   = releasedProgram(released.NinthCommit)
	firstProgram   = releasedProgram(released.FirstCommit)
	presentProgram = sync.OnceValues(func() (program, error) {
		path, err := binary()
		return program{"present", path}, err
	})
	quickLatestProgram = sync.OnceValues(func() (program, error) {
		source := released.SourceIn(programs, released.LatestCommit())
		if err := released.Source(context.Background(), released.LatestCommit(), source); err != nil {
			return program{}, err
		}
		return withShortWaits(source, released.Short(released.LatestCommit()))
	})
	quickPresentProgram = sync.OnceValues(func() (program, error) {
		root, err := filepath.Abs(filepath.Join("..", ".."))
		if err != nil {
			return program{}, err
		}
		return withShortWaits(root, "present")
	})
)

// removalTime is the least --tombstone-ttl of programs that withShortWaits builds.
const removalTime = 10 * time.Second

var longWaits = regexp.MustCompile(`(?m)^const (MinTombstoneTTL|trialPeriod) = .*$`)

// withShortWaits builds a program that can remove deleted keys after removalTime. Others need seven
// minutes, in case a message or a disk is that old. It also agrees on a new format after removalTime.
func withShortWaits(source, release string) (program, error) {
	files := []string{"model/id/limits.go", "machine/membership/upkeep/format.go"}
	path := filepath.Join(programs, "quick-"+release)
	replace := make(map[string]string)
	for _, name := range files {
		file := filepath.Join(source, "internal", name)
		text, err := os.ReadFile(file)
		if err != nil {
			return program{}, err
		}
		if !longWaits.Match(text) {
			return program{}, fmt.Errorf("%s does not define the time that this test makes shorter", file)
		}
		replace[file] = path + "-" + filepath.Base(file)
		text = longWaits.ReplaceAll(text, fmt.Appendf(nil, "const $1 = %d * time.Nanosecond", removalTime))
		if err := os.WriteFile(replace[file], text, 0o600); err != nil {
			return program{}, err
		}
	}
	overlay, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return program{}, err
	}
	if err := os.WriteFile(path+".json", overlay, 0o600); err != nil {
		return program{}, err
	}
	_, err = compiled.Go(context.Background(), source, "build", "-ldflags=-w", "-overlay", path+".json", "-o", path, "./cmd/dynamo")
	return program{release, path}, err
}
