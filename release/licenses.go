package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// thirdPartyLicenses returns the licences and notices of Go and of all modules in the program.
// Most of them require that they come with each copy of it.
func (s *source) thirdPartyLicenses(ctx context.Context, p platform) ([]byte, error) {
	const format = "{{with .Module}}{{if not .Main}}{{.Path}} {{.Version}}\t{{.Dir}}{{end}}{{end}}"
	list, err := run(ctx, s.root, goEnv(p), "go", "list", "-deps", "-f", format, mainPackage)
	if err != nil {
		return nil, err
	}
	goRoot, err := run(ctx, s.root, nil, "go", "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	modules := slices.Compact(slices.Sorted(strings.SplitSeq(list+"\nGo\t"+goRoot, "\n")))
	var out bytes.Buffer
	for _, line := range modules {
		name, folder, ok := strings.Cut(line, "\t")
		if !ok {
			continue
		}
		text, err := licensesIn(folder)
		if err != nil {
			return nil, fmt.Errorf("read the licence of %s: %w", name, err)
		}
		fmt.Fprintf(&out, "======== %s\n\n%s", name, text)
	}
	return out.Bytes(), nil
}

// licensesIn returns the text of all licences and notices in a folder. There must be one.
func licensesIn(folder string) ([]byte, error) {
	entries, err := os.ReadDir(folder)
	if err != nil {
		return nil, err
	}
	isLicense := regexp.MustCompile(`(?i)^(licen[cs]e|copying|notice)(-\w+)?(\.md|\.txt)?$`)
	var out []byte
	for _, entry := range entries {
		if entry.IsDir() || !isLicense.MatchString(entry.Name()) {
			continue
		}
		text, err := os.ReadFile(filepath.Join(folder, entry.Name()))
		if err != nil {
			return nil, err
		}
		out = fmt.Appendf(out, "%s\n\n", bytes.TrimRight(text, "\n"))
	}
	if out == nil {
		return nil, fmt.Errorf("%s has no file such as LICENSE", folder)
	}
	return out, nil
}
