package main

import (
	"bytes"
	"compress/gzip"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"strings"
	"time"

	"github.com/goreleaser/nfpm/v2"
	"github.com/goreleaser/nfpm/v2/deb"
	"github.com/goreleaser/nfpm/v2/files"
	"github.com/goreleaser/nfpm/v2/rpm"
)

// The files for systemd. Packages have the same ones as an installation by hand.
const (
	unitFile     = "deploy/systemd/dynamo.service"
	settingsFile = "deploy/systemd/dynamo.yaml"
	usersFile    = "deploy/systemd/sysusers.conf"
)

// What packages and images say about the program.
const (
	summary = "Leaderless, replicated key-value database"
	license = "Apache-2.0"
	authors = "The Dynamo in Go Authors"
	// maintainer has an address because Debian requires one. The project takes no mail.
	maintainer = authors + " <dynamo-kv@users.noreply.github.com>"
)

// The files that Debian's policy asks for. lintian checks them.
const (
	debCopyright = "Copyright 2026 " + authors + `

Licensed under the Apache License, Version 2.0, which is in
/usr/share/common-licenses/Apache-2.0.

THIRD-PARTY-LICENSES in this folder has the licences of the libraries in the
program.
`
	debChangelog = "dynamo (%s) stable; urgency=medium\n\n  * CHANGELOG.md in this folder lists the changes.\n\n -- %s  %s\n"
	debOverrides = "# The program needs no libraries, so that one package works on all releases.\ndynamo: statically-linked-binary [usr/bin/dynamo]\n"
)

// writeDeb writes the package for Debian and Ubuntu.
func (t *target) writeDeb(w io.Writer) error {
	var changelog bytes.Buffer
	zipper, _ := gzip.NewWriterLevel(&changelog, gzip.BestCompression) // fails only for a wrong level
	_, err := fmt.Fprintf(zipper, debChangelog, strings.Replace(string(t.version), "-", "~", 1), maintainer, t.time.Format(time.RFC1123Z))
	if err := errors.Join(err, zipper.Close()); err != nil {
		return err
	}
	info, err := t.packageInfo(map[string][]byte{
		"/usr/share/doc/dynamo/copyright":           []byte(debCopyright),
		"/usr/share/doc/dynamo/changelog.gz":        changelog.Bytes(),
		"/usr/share/lintian/overrides/dynamo":       []byte(debOverrides),
		"/usr/share/zsh/vendor-completions/_dynamo": t.completions["zsh"],
	})
	if err != nil {
		return err
	}
	info.Section, info.Priority = "database", "optional"
	info.Depends = []string{"passwd"} // has useradd
	return deb.Default.Package(info, w)
}

// writeRPM writes the package for Fedora, Red Hat and SUSE.
func (t *target) writeRPM(w io.Writer) error {
	ours, err := os.ReadFile(t.path("LICENSE"))
	if err != nil {
		return err
	}
	info, err := t.packageInfo(map[string][]byte{
		"/usr/share/doc/dynamo/LICENSE":         ours,
		"/usr/share/zsh/site-functions/_dynamo": t.completions["zsh"],
	})
	if err != nil {
		return err
	}
	info.Depends = []string{"/usr/sbin/useradd"} // its package has different names
	info.RPM.BuildHost = "localhost"             // instead of the name of this machine
	// Otherwise rpm leaves the folder behind when it removes the package.
	info.Contents = append(info.Contents, &files.Content{Destination: "/usr/share/doc/dynamo", Type: files.TypeDir})
	return rpm.DefaultRPM.Package(info, w)
}

// packageInfo describes what both kinds of packages have. own has the further files of one kind, by their paths.
func (t *target) packageInfo(own map[string][]byte) (*nfpm.Info, error) {
	file := func(from, to string, mode fs.FileMode) *files.Content {
		return &files.Content{Source: from, Destination: to, FileInfo: &files.ContentFileInfo{Mode: mode, MTime: t.time}}
	}
	settings := file(t.path(settingsFile), "/etc/dynamo.yaml", 0o644)
	settings.Type = files.TypeConfigNoReplace
	contents := files.Contents{
		file(t.program, "/usr/bin/dynamo", 0o755),
		settings,
		file(t.path(unitFile), "/usr/lib/systemd/system/dynamo.service", 0o644),
		file(t.path("CHANGELOG.md"), "/usr/share/doc/dynamo/CHANGELOG.md", 0o644),
	}
	maps.Copy(own, map[string][]byte{
		"/usr/share/doc/dynamo/THIRD-PARTY-LICENSES":       t.licenses,
		"/usr/share/bash-completion/completions/dynamo":    t.completions["bash"],
		"/usr/share/fish/vendor_completions.d/dynamo.fish": t.completions["fish"],
	})
	for to, content := range own {
		// nfpm takes only files, and sorts them.
		from := t.program + strings.ReplaceAll(to, "/", "-")
		if err := os.WriteFile(from, content, 0o600); err != nil {
			return nil, err
		}
		contents = append(contents, file(from, to, 0o644))
	}
	return nfpm.WithDefaults(&nfpm.Info{
		Name: "dynamo", Version: string(t.version), Platform: t.platform.os, Arch: t.platform.arch,
		Description: summary + "\nAny node takes any request, and writes go on while nodes fail or the\nnetwork is cut. Clients use HTTP, gRPC or the Redis protocol.",
		Maintainer:  maintainer, License: license, MTime: t.time, DisableGlobbing: true,
		Contents: contents,
		Scripts: nfpm.Scripts{
			PreInstall:  t.path("release/scripts/preinstall.sh"),
			PostInstall: t.path("release/scripts/postinstall.sh"),
			PreRemove:   t.path("release/scripts/preremove.sh"),
			PostRemove:  t.path("release/scripts/postremove.sh"),
		},
	}), nil
}
