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
	seventhProgram = releasedProgram(released.SeventhCommit)
	sixthProgram   = releasedProgram(released.SixthCommit)
	fifthProgram   = releasedProgram(released.FifthCommit)
	fourthProgram  = releasedProgram(released.FourthCommit)
	thirdProgram   = releasedProgram(released.ThirdCommit) // the last one that counts an empty disk as a copy
	secondProgram  = releasedProgram(released.SecondCommit)
	presentProgram = sync.OnceValues(func() (program, error) {
		path, err := binary()
		return program{"present", path}, err
	})
	// firstProgram is the first release. It uses the constant that forgetful changes only to check
	// --tombstone-ttl, so with usual settings it does exactly what was released.
	firstProgram = sync.OnceValues(func() (program, error) {
		source := released.SourceIn(programs, released.FirstCommit)
		if err := released.Source(context.Background(), released.FirstCommit, source); err != nil {
			return program{}, err
		}
		return withQuickRemoval(source, released.Short(released.FirstCommit))
	})
	quickRemovalProgram = sync.OnceValues(func() (program, error) {
		root, err := filepath.Abs(filepath.Join("..", ".."))
		if err != nil {
			return program{}, err
		}
		return withQuickRemoval(root, "present")
	})
)

// removalTime is the least --tombstone-ttl of programs that forgetful builds.
const removalTime = 10 * time.Second

var longWaits = regexp.MustCompile(`(?m)^const (MinTombstoneTTL|trialPeriod) = .*$`)

// withQuickRemoval builds a program that can remove deleted keys after removalTime. Others need seven
// minutes, in case a message or a disk is that old. It also agrees on a new format after removalTime.
func withQuickRemoval(source, release string) (program, error) {
	files := []string{"model/id/limits.go", "machine/membership/upkeep/format.go"}
	if !released.HasGroups(source) {
		files = []string{"id/limits.go"}
	}
	path := filepath.Join(programs, "forgetful-"+release)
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
