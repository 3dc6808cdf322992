package bundle

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/evanw/esbuild/pkg/api"
)

// Files has the contents of files by their names.
type Files map[string][]byte

// Build bundles a TypeScript file and all that it imports into name.js, and the CSS that it imports into name.css.
// Equal sources give equal bytes. Warnings count as errors, and so does the import of a package.
func Build(entry, name string) (Files, error) {
	result := api.Build(api.BuildOptions{
		EntryPointsAdvanced: []api.EntryPoint{{InputPath: entry, OutputPath: name}},
		Outdir:              "out", // esbuild needs one, but writes nothing
		Bundle:              true,
		Format:              api.FormatIIFE,
		Target:              api.ES2023,
		Charset:             api.CharsetUTF8,
		MinifyWhitespace:    true,
		MinifyIdentifiers:   true,
		MinifySyntax:        true,
		LineLimit:           500, // for tools that show lines, such as git grep
		Plugins:             []api.Plugin{{Name: "own sources", Setup: refusePackages}},
	})
	if problems := append(result.Errors, result.Warnings...); len(problems) > 0 {
		return nil, fmt.Errorf("bundle %s:\n%s", entry, strings.Join(api.FormatMessages(problems, api.FormatMessagesOptions{}), ""))
	}
	files := make(Files)
	for _, file := range result.OutputFiles {
		files[filepath.Base(file.Path)] = file.Contents
	}
	return files, nil
}

// refusePackages keeps other people's code out of the bundles, one of which is committed.
func refusePackages(build api.PluginBuild) {
	build.OnLoad(api.OnLoadOptions{Filter: `[/\\]node_modules[/\\]`}, func(file api.OnLoadArgs) (api.OnLoadResult, error) {
		return api.OnLoadResult{}, fmt.Errorf("%s belongs to a package; a bundle may have only our own sources", file.Path)
	})
}

// Write writes the files into a folder, which it creates if necessary.
func (f Files) Write(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	for name, content := range f {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			return err
		}
	}
	return nil
}
