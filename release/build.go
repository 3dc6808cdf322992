package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
)

// target has what the files for one platform are made of.
type target struct {
	*source
	platform    platform
	program     string            // path of the compiled program
	licenses    []byte            // of third parties
	completions map[string][]byte // for each shell
}

// name returns how the names of the platform's files begin.
func (t *target) name() string {
	return fmt.Sprintf("dynamo_%s_%s_%s", t.version, t.platform.os, t.platform.arch)
}

// format is a kind of file in a release.
type format struct {
	ending string
	write  func(io.Writer) error
}

// formats lists the files that the platform gets.
func (t *target) formats() []format {
	switch t.platform.os {
	case "linux":
		return []format{{".tar.gz", t.writeTarball}, {".deb", t.writeDeb}, {".rpm", t.writeRPM}, {".image.tar", t.writeImage}}
	case "windows":
		return []format{{".zip", t.writeZip}}
	default:
		return []format{{".tar.gz", t.writeTarball}}
	}
}

// build writes the files of a release to its folder, and replaces what was there. It writes the checksums
// last, so a build that has failed has none. With a key, it signs them.
func build(ctx context.Context, repository string, v version, platforms []platform, key string) (err error) {
	work, err := os.MkdirTemp("", "dynamo-release-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(work)) }()
	sourceFolder, out := filepath.Join(work, "source"), v.folder(repository)
	if err := os.Mkdir(sourceFolder, 0o700); err != nil {
		return err
	}
	s, err := checkOut(ctx, repository, sourceFolder, v)
	if err != nil {
		return err
	}
	if err := errors.Join(os.RemoveAll(out), os.MkdirAll(out, 0o755)); err != nil {
		return err
	}
	progress("build %s from commit %.12s; the first build for a platform takes minutes", v, s.commit)
	if err := s.packClients(ctx, out); err != nil {
		return err
	}
	completions, err := s.completions(ctx, work)
	if err != nil {
		return err
	}
	for i, p := range platforms {
		progress("%s (%d of %d)", p, i+1, len(platforms))
		t := target{source: s, platform: p, completions: completions}
		if t.program, err = s.compile(ctx, p, work); err != nil {
			return err
		}
		if t.licenses, err = s.thirdPartyLicenses(ctx, p); err != nil {
			return err
		}
		for _, f := range t.formats() {
			if err := writeFile(filepath.Join(out, t.name()+f.ending), f.write); err != nil {
				return err
			}
		}
	}
	if err := writeChecksums(ctx, out, key); err != nil {
		return err
	}
	progress("the files are in %s", v.folder(""))
	return nil
}

// writeFile creates a file with what write produces.
func writeFile(path string, write func(io.Writer) error) error {
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	if err := errors.Join(write(f), f.Close()); err != nil {
		return fmt.Errorf("write %s: %w", path, err)
	}
	return nil
}
