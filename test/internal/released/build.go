package released

import (
	"context"
	_ "embed" // for latest.txt
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	compiled "github.com/dynamo-kv/dynamo/test/internal/program"
)

// FirstCommit is the commit of the first release.
const FirstCommit = "b9af4daa0f9bd7dfe3f68b385729a5bdadc20b52"

// SecondCommit is the commit of the second release, which is the last one without guarded keys.
const SecondCommit = "d80f058eaea7103fcd974b8b9da7098d23cd2383"

// ThirdCommit is the commit of the third release, which is the last one without rows.
const ThirdCommit = "b90881a7c4e0e6f456752e995999fec6fe63fbeb"

// FourthCommit is the commit of the fourth release, which is the last one without hidden lives and limits of fallbacks.
const FourthCommit = "0e6f738081ba10b15929c99792c8a155e8d130c3"

// FifthCommit is the commit of the fifth release, which is the last one without sorted sets, transactions across keys and the
// log in front of pebble.
const FifthCommit = "46d10a727a065ab5808e58b8a2a0cfc224e1deca"

// SixthCommit is the commit of the sixth release, which is the last one without lines of decisions and large transactions.
const SixthCommit = "70480b45374e4ba87799fc424d0ca1e1ff6889b2"

// SeventhCommit is the commit of the seventh release, which is the last one without caches and provisional disks.
const SeventhCommit = "b7a8b8515a5b18943cbc2e8989f961b76fba4c10"

// EighthCommit is the commit of the eighth release, which is the last one without guarded values above 1 MiB.
const EighthCommit = "887eb3530cd385db54de075404b32967187b6770"

// NinthCommit is the commit of the ninth release, which is the last one without a guarded Redis database 0.
const NinthCommit = "dfa268afd7b88d31e3330bf5ae2b44c5fbaf1d1a"

// TenthCommit is the commit of the tenth release, which is the last one without lists and streams.
const TenthCommit = "39a68533972623d065f318b3c08f773f77189cff"

// HasQueues reports whether a release, named by its short commit, has lists and streams.
func HasQueues(release string) bool { return HasGuardedZero(release) && release != Short(TenthCommit) }

// HasGuardedZero reports whether the new clusters of a release, named by its short commit, have a guarded Redis database 0.
func HasGuardedZero(release string) bool {
	lacking := []string{Short(SixthCommit), Short(SeventhCommit), Short(EighthCommit), Short(NinthCommit)}
	return HasLog(release) && !slices.Contains(lacking, release)
}

// HasLog reports whether a release, named by its short commit, has the log in front of pebble.
func HasLog(release string) bool { return HidesLives(release) && release != Short(FifthCommit) }

// HidesLives reports whether a release, named by its short commit, keeps hidden lives. These releases can also limit fallbacks.
func HidesLives(release string) bool { return HasRows(release) && release != Short(FourthCommit) }

//go:embed latest.txt
var latest string

// LatestCommit returns the commit of the latest release. `make released` writes it to latest.txt.
func LatestCommit() string { return strings.TrimSpace(latest) }

// Short returns the short form of a commit, which names files and folders of a release.
func Short(commit string) string { return commit[:8] }

// Source writes the source of a release into a folder. It comes from the history of this
// repository.
func Source(ctx context.Context, commit, folder string) error {
	top, err := compiled.Git(ctx, "rev-parse", "--show-toplevel")
	if err != nil {
		return fmt.Errorf("building a release needs the git history of this repository: %w", err)
	}
	root := strings.TrimSpace(top)
	if _, err := compiled.Git(ctx, "-C", root, "cat-file", "-e", commit+"^{commit}"); err != nil {
		return fmt.Errorf("this clone lacks commit %s of a release; run `git fetch --unshallow`: %w", Short(commit), err)
	}
	archive, err := compiled.Git(ctx, "-C", root, "archive", "--format=tar", commit)
	if err != nil {
		return err
	}
	return extract(strings.NewReader(archive), folder)
}

// Build builds the program of a release in an existing folder and returns its path. The source is
// in the folder that SourceIn returns.
func Build(ctx context.Context, commit, folder string) (program string, err error) {
	source := SourceIn(folder, commit)
	if err := Source(ctx, commit, source); err != nil {
		return "", err
	}
	program = filepath.Join(folder, "dynamo-"+Short(commit))
	// Omitting debug information speeds up the build. Dependencies keep their flags, so they come from the build cache.
	_, err = compiled.Go(ctx, source, "build", "-gcflags=./...=-dwarf=false", "-ldflags=-w", "-o", program, "./cmd/dynamo")
	return program, err
}

// SourceIn returns where Build puts the source of a release.
func SourceIn(folder, commit string) string { return filepath.Join(folder, "source-"+Short(commit)) }

// Cached returns the program of a release. It builds it once on a machine, and keeps it in the cache of
// the user.
func Cached(ctx context.Context, commit string) (program string, err error) {
	cache, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	releases := filepath.Join(cache, "dynamo", "releases")
	program = filepath.Join(releases, Short(commit))
	if _, err := os.Stat(program); err == nil {
		return program, nil
	}
	if err := os.MkdirAll(releases, 0o700); err != nil {
		return "", err
	}
	folder, err := os.MkdirTemp(releases, "build")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(folder)) }()
	built, err := Build(ctx, commit, folder)
	if err != nil {
		return "", err
	}
	return program, os.Rename(built, program)
}
