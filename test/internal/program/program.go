// Package program builds cmd/dynamo for tests that run it as a process, and runs commands for them.
package program

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
)

const path = "github.com/dynamo-kv/dynamo/cmd/dynamo"

// Build builds the program of the working tree in an existing folder and returns its path. A test
// binary needs one build: wrap the call in sync.OnceValues.
//
// `go test` then runs a cached test again when a source file of the program has changed since the
// test ended. It cannot notice a change while the test runs.
func Build(ctx context.Context, folder string) (program string, err error) {
	files, err := sources(ctx, ".", path)
	if err != nil {
		return "", err
	}
	if err := note(files); err != nil {
		return "", err
	}
	program = filepath.Join(folder, "dynamo")
	// The flags are those of the environment, so that the build finds the packages that `go test`
	// has compiled. Without the state of the repository, the program depends on the files alone.
	// Without the tables for debuggers, it is linked much faster.
	_, err = Go(ctx, ".", "build", "-tags=untested_go_version", "-buildvcs=false", "-ldflags=-s -w", "-o", program, path)
	return program, err
}

// sources lists the files and folders of the main module from which a program is built, from the
// view of a folder of that module.
func sources(ctx context.Context, folder, program string) (files []string, err error) {
	const fields = "Dir,Module,GoFiles,SFiles,HFiles,EmbedFiles"
	out, err := Go(ctx, folder, "list", "-deps", "-json="+fields, program)
	if err != nil {
		return nil, err
	}
	for list := json.NewDecoder(strings.NewReader(out)); ; {
		var p struct {
			Dir    string
			Module *struct {
				Main  bool
				GoMod string
			}
			GoFiles, SFiles, HFiles, EmbedFiles []string
		}
		if err := list.Decode(&p); errors.Is(err, io.EOF) {
			return files, nil
		} else if err != nil {
			return nil, fmt.Errorf("output of go list: %w", err)
		}
		if p.Module == nil || !p.Module.Main {
			continue // go.mod has the versions of other modules
		}
		files = append(files, p.Module.GoMod, p.Dir)
		for _, names := range [][]string{p.GoFiles, p.SFiles, p.HFiles, p.EmbedFiles} {
			for _, name := range names {
				files = append(files, filepath.Join(p.Dir, name))
			}
		}
	}
}

// note makes the files and folders inputs of the running test. `go test` records what a test looks
// up, and compares the sizes and times before it uses a cached result. The time of a folder changes
// with the names in it.
func note(files []string) error {
	for _, name := range files {
		if _, err := os.Stat(name); err != nil {
			return err
		}
	}
	return nil
}

// Go runs the go command in a folder and returns its output.
func Go(ctx context.Context, folder string, args ...string) (string, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = folder
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // as in a release
	return Output(cmd)
}

// Git runs git and returns its output.
func Git(ctx context.Context, args ...string) (string, error) {
	return Output(exec.CommandContext(ctx, "git", args...))
}

// Output runs a command and returns its standard output. An error has its standard error.
func Output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", cmd, err, stderr.String())
	}
	return string(out), err
}
