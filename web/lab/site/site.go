package site

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/testkit/bugedit"
	"github.com/dynamo-kv/dynamo/internal/testkit/lab"
	"github.com/dynamo-kv/dynamo/web/bundle"
)

// Wasm is the name of the simulator. It is compressed here and unpacked by the page, because not all servers compress.
const Wasm = "lab.wasm.gz"

// content is what the page knows before the simulator runs; protocol.ts has the same type.
type content struct {
	Commit     string          `json:"commit"`
	Rules      []lab.Rule      `json:"rules"`
	Tour       []lab.Scene     `json:"tour"`
	Challenges []lab.Challenge `json:"challenges"`
	Usage      []string        `json:"usage"`
}

// Build returns the files of the laboratory. source is the path of the folder web/lab, and commit names its version.
func Build(source, commit string) (bundle.Files, error) {
	files, err := bundle.Build(filepath.Join(source, "main.ts"), "lab")
	if err != nil {
		return nil, err
	}
	for name, build := range map[string]func(source string) ([]byte, error){
		"index.html":   func(source string) ([]byte, error) { return os.ReadFile(filepath.Join(source, "index.html")) },
		"content.json": func(source string) ([]byte, error) { return buildContent(source, commit) },
		"worker.js":    buildWorker,
		Wasm:           buildWasm,
	} {
		if files[name], err = build(source); err != nil {
			return nil, fmt.Errorf("build %s: %w", name, err)
		}
	}
	return files, nil
}

func buildContent(source, commit string) ([]byte, error) {
	rules, err := lab.Rules(os.DirFS(filepath.Join(source, "../..")))
	if err != nil {
		return nil, err
	}
	return json.Marshal(content{Commit: commit, Rules: rules, Tour: lab.Tour(), Challenges: lab.Challenges(), Usage: lab.Usage()})
}

// buildWorker returns worker.ts, behind the script with which this version of Go starts its programs in a browser.
func buildWorker(source string) ([]byte, error) {
	root, err := runGo(source, "env", "GOROOT")
	if err != nil {
		return nil, err
	}
	support, err := os.ReadFile(filepath.Join(strings.TrimSpace(string(root)), "lib/wasm/wasm_exec.js"))
	if err != nil {
		return nil, err
	}
	files, err := bundle.Build(filepath.Join(source, "worker.ts"), "worker")
	return slices.Concat(support, files["worker.js"]), err
}

func buildWasm(source string) ([]byte, error) {
	dir, err := os.MkdirTemp("", "lab")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // a leftover file does no harm
	overlay, err := bugedit.WriteOverlay(filepath.Join(source, "../.."), dir)
	if err != nil {
		return nil, err
	}
	path := filepath.Join(dir, "lab.wasm")
	const noInlining = "-gcflags=github.com/dynamo-kv/...=-l" // it saves a tenth of the size
	if _, err := runGo(source, "build", "-overlay", overlay, "-trimpath", "-buildvcs=false", "-ldflags=-s -w", noInlining, "-o", path, "./wasm"); err != nil {
		return nil, err
	}
	program, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var packed bytes.Buffer
	w, _ := gzip.NewWriterLevel(&packed, gzip.BestCompression) // the level is valid
	_, _ = w.Write(program)                                    // Close returns the error
	err = w.Close()
	return packed.Bytes(), err
}

// runGo runs the Go tool for WebAssembly in a folder, and returns its output.
func runGo(dir string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(context.Background(), "go", args...)
	cmd.Dir, cmd.Env, cmd.Stderr = dir, append(os.Environ(), "GOOS=js", "GOARCH=wasm"), os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("go %s: %w", args[0], err)
	}
	return out, nil
}
