package install

import (
	"compress/gzip"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"go/token"
	"go/types"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/exp/apidiff"
	"golang.org/x/tools/go/gcexportdata"
	"golang.org/x/tools/go/packages"
)

// modulePath is the path of the module.
const modulePath = "github.com/dynamo-kv/dynamo"

// removedNames lists the names that the latest release has and that are gone on purpose: the generated code of the protocol
// between nodes, which no program could use. Empty the file after the next release is recorded.
//
//go:embed removed.txt
var removedNames string

// API is the Go API of the module: its public packages, with all types that they refer to.
type API struct {
	packages map[string]*types.Package // by path
}

// LoadAPI loads the API of the module in a folder.
func LoadAPI(ctx context.Context, folder string) (*API, error) {
	loaded, err := packages.Load(&packages.Config{
		Context: ctx, Dir: folder, Mode: packages.NeedName | packages.NeedTypes,
		Env: append(os.Environ(), "CGO_ENABLED=0"), // as in releases, to share their build cache
	}, modulePath, modulePath+"/client", modulePath+"/store/...", modulePath+"/api/...", modulePath+"/dynamotest/...")
	if err != nil {
		return nil, err
	}
	all := make(map[string]*types.Package)
	for _, p := range loaded {
		for _, fault := range p.Errors {
			err = errors.Join(err, fault)
		}
		all[p.PkgPath] = p.Types
	}
	if err != nil {
		return nil, err
	}
	return &API{all}, nil
}

// Write records the API in a folder, with a file for each package.
func (a *API) Write(folder string) error {
	for path, p := range a.packages {
		f, err := os.Create(filepath.Join(folder, url.PathEscape(path)+".gz"))
		if err != nil {
			return err
		}
		compressed := gzip.NewWriter(f)
		err = gcexportdata.Write(compressed, token.NewFileSet(), p)
		if err := errors.Join(err, compressed.Close(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// ReadAPI reads an API that Write has recorded.
func ReadAPI(folder string) (*API, error) {
	files, err := filepath.Glob(filepath.Join(folder, "*.gz"))
	if err != nil {
		return nil, err
	}
	if len(files) == 0 {
		return nil, fmt.Errorf("%s has no recorded API: %w", folder, fs.ErrNotExist)
	}
	all := make(map[string]*types.Package)
	for _, file := range files {
		path, err := url.PathUnescape(strings.TrimSuffix(filepath.Base(file), ".gz"))
		if err != nil {
			return nil, err
		}
		if all[path], err = readPackage(file, path); err != nil {
			return nil, fmt.Errorf("%s: %w", file, err)
		}
	}
	return &API{all}, nil
}

func readPackage(file, path string) (*types.Package, error) {
	f, err := os.Open(file)
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	data, err := gzip.NewReader(f)
	if err != nil {
		return nil, err
	}
	return gcexportdata.Read(data, token.NewFileSet(), make(map[string]*types.Package), path)
}

// Broken lists the changes that break programs that were written for the older API. A type may move to another
// package, if all its public names still mean one type, and that has the same fields and methods.
func Broken(older, newer *API) (broken []string) {
	for _, change := range apidiff.Changes(merge(older).pkg, merge(newer).pkg).Changes {
		message := strings.ReplaceAll(change.Message, exportedPrefix, "")
		name, isRemoval := strings.CutSuffix(message, ": removed")
		isIntended := isRemoval && slices.Contains(strings.Fields(removedNames), name)
		if !change.Compatible && !isIntended {
			broken = append(broken, message)
		}
	}
	slices.Sort(broken)
	return broken
}

// InternalTypes lists the types of internal packages that programs can reach, for example as an alias, a field or a
// result. go doc does not show them, and yet they could never change.
func (a *API) InternalTypes() []string { return slices.Sorted(slices.Values(merge(a).internal)) }
