package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strconv"
	"time"
)

const (
	// testTimeout limits one run of a package's tests. It is as long as in the race suite.
	testTimeout = 20 * time.Minute
	// outputDelay limits the wait for the output of processes that a test has left behind.
	outputDelay = 10 * time.Second
)

// binary is the linked test program of a package.
type binary struct {
	selection
	file string
}

// link writes the test programs of the selected packages into folder.
func link(ctx context.Context, root, folder string, selected []selection, o stressOptions) ([]binary, error) {
	// go test -c names each program after the last element of its import path, and refuses two with the same name.
	// So the packages are built in batches, in which these names are unique.
	var batches [][]string
	var binaries []binary
	sameName := make(map[string]int)
	for _, s := range selected {
		name := programName(s.ImportPath)
		batch := sameName[name]
		sameName[name]++
		if batch == len(batches) {
			batches = append(batches, nil)
		}
		batches[batch] = append(batches[batch], s.ImportPath)
		binaries = append(binaries, binary{s, filepath.Join(folder, strconv.Itoa(batch), name)})
	}

	for batch, paths := range batches {
		target := filepath.Join(folder, strconv.Itoa(batch)) + string(filepath.Separator)
		args := []string{"test", "-c", "-vet=off", "-ldflags=-s -w", "-tags=" + o.tags, "-race=" + strconv.FormatBool(o.race), "-o", target}
		cmd := exec.CommandContext(ctx, "go", append(args, paths...)...)
		cmd.Dir = root
		if o.race {
			cmd.Env = append(os.Environ(), "CGO_ENABLED=1")
		}
		if text, err := cmd.CombinedOutput(); err != nil {
			return nil, fmt.Errorf("build the tests: %w\n%s", err, text)
		}
	}
	return binaries, nil
}

// programName returns the name that go test -c gives the test program of a package.
func programName(importPath string) string { return path.Base(importPath) + ".test" }

// run runs the selected tests once, as go test does, and returns their output.
func (b binary) run(ctx context.Context) ([]byte, error) {
	cmd := exec.CommandContext(ctx, b.file, "-test.paniconexit0", "-test.timeout="+testTimeout.String(), "-test.run="+patternOf(b.tests))
	cmd.Dir, cmd.WaitDelay = b.Dir, outputDelay
	return cmd.CombinedOutput()
}
