// Record builds a release and records everything that later programs must still have: `make released RELEASE=<commit>`.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	compiled "github.com/dynamo-kv/dynamo/test/internal/program"
	"github.com/dynamo-kv/dynamo/test/internal/released"
)

func main() {
	layoutChange := flag.Bool("layout-change", false, "only add a cluster during a layout change to the data of an earlier release")
	flag.Parse()
	if flag.NArg() != 1 {
		fmt.Fprintln(os.Stderr, "name the commit of a release: make released RELEASE=<commit>")
		os.Exit(2)
	}
	record := recordRelease
	if *layoutChange {
		record = addLayoutChange
	}
	if err := withRelease(context.Background(), flag.Arg(0), record); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

// The output, relative to the root of the module.
const (
	testdata = "test/compat/testdata"
	latest   = "test/internal/released/latest.txt"
)

// withRelease calls record with the commit and the program of a release, and an empty folder.
func withRelease(ctx context.Context, revision string, record func(ctx context.Context, commit, program, folder string) error) error {
	commit, err := compiled.Git(ctx, "rev-parse", "--verify", revision+"^{commit}")
	if err != nil {
		return err
	}
	commit = strings.TrimSpace(commit)
	folder, err := os.MkdirTemp("", "released")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(folder) }()
	program, err := released.Cached(ctx, commit)
	if err != nil {
		return err
	}
	return record(ctx, commit, program, folder)
}

// recordRelease records a release. It writes nothing unless the release has all that the recorded one has.
func recordRelease(ctx context.Context, commit, program, folder string) error {
	source := released.SourceIn(folder, commit)
	if err := released.Source(ctx, commit, source); err != nil {
		return err
	}
	settings := filepath.Join(testdata, "settings.yaml") // a hand-written file
	if err := errors.Join(released.SettingsGaps(ctx, program, settings), released.CheckSettings(ctx, program, settings)); err != nil {
		return err
	}
	lists, err := listsOf(ctx, program, source, folder)
	if err != nil {
		return err
	}
	// The command fails if the Go API is not compatible with the recorded one.
	if _, err := compiled.Go(ctx, "test/install", "run", "./record", source, "testdata/api"); err != nil {
		return err
	}
	return errors.Join(lists.Write(testdata), recordData(ctx, commit, program, folder), os.WriteFile(latest, []byte(commit+"\n"), 0o644))
}

// listsOf returns the lists of a release. They have everything of the recorded ones, and so replace them.
func listsOf(ctx context.Context, program, source, scratch string) (released.Features, error) {
	lists, err := schemaOf(ctx, source)
	if err != nil {
		return nil, err
	}
	steady, err := observe(ctx, program, scratch)
	if err != nil {
		return nil, err
	}
	lists.Merge(steady)
	older, err := released.ReadFeatures(testdata)
	if err != nil {
		return nil, err
	}
	if lost := lists.Lost(older); len(lost) > 0 {
		return nil, fmt.Errorf("the release lacks what the recorded one has:\n%s", strings.Join(lost, "\n"))
	}
	lists.Merge(older) // for the intended changes
	return lists, nil
}

// observe runs the program several times and returns the lines that are there each time. The others depend on timing.
func observe(ctx context.Context, program, scratch string) (steady released.Features, err error) {
	for range 3 {
		folder, err := os.MkdirTemp(scratch, "observed")
		if err != nil {
			return nil, err
		}
		lines, err := released.Observe(ctx, program, folder)
		if err != nil {
			return nil, err
		}
		if steady == nil {
			steady = lines
		}
		steady = steady.Common(lines)
	}
	return steady, nil
}

// schemaOf returns what the source of a release declares. See package schema.
func schemaOf(ctx context.Context, source string) (lists released.Features, err error) {
	const folder = "test/internal/schema"
	if err := errors.Join(os.RemoveAll(filepath.Join(source, folder)), os.CopyFS(filepath.Join(source, folder), os.DirFS(folder))); err != nil {
		return nil, err
	}
	text, err := compiled.Go(ctx, source, "run", "./"+folder+"/print")
	if err != nil {
		return nil, err
	}
	return lists, json.Unmarshal([]byte(text), &lists)
}
