//go:build linux

package check

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/validate"
)

// TestImage runs the entrypoint with the user, the environment and the working directory of the image.
func TestImage(t *testing.T) {
	began := time.Now()
	r, config := unpack(t, loadImage(t))
	if config.Healthcheck == nil || config.Healthcheck.Test[0] != "CMD" {
		t.Fatalf("the health check is %+v; an image without a shell needs CMD", config.Healthcheck)
	}
	healthCheck := config.Healthcheck.Test[1:]
	program := config.Entrypoint[0]

	serve := []string{program, "serve", "--id", "n1", "--listen", ":7171", "--advertise-addr", "127.0.0.1:7171"}
	if said, err := r.command(serve...).CombinedOutput(); err == nil || !strings.Contains(string(said), "dynamo secret new") {
		t.Fatalf("a node without a secret: %v\n%s", err, said)
	}
	must(t, os.WriteFile(filepath.Join(r.folder, "secret"), []byte(r.run(program, "secret", "new")), 0o644))
	stop := r.start(append(serve, "--secret-file", "/secret")...)
	withoutSecret := r.env
	r.env = append(slices.Clone(r.env), "DYNAMO_SECRET_FILE=/secret")
	r.putAndGet(program, began)
	r.checkVersion(program, newVersion)
	r.run(program, "export", "keys.jsonl")
	r.run(program, "import", "keys.jsonl") // needs a temporary file
	r.env = withoutSecret
	r.run(healthCheck...)
	stop()
	if r.command(healthCheck...).Run() == nil {
		t.Error("the health check succeeds without a node")
	}
	if _, ok := config.Volumes["/data"]; !ok || onHost(t, r.folder, "ls", "data") == "" {
		t.Errorf("the data is not in a volume; the volumes are %v", config.Volumes)
	}
}

// TestImageLayout reads the same file as an OCI layout, like Podman and containerd.
func TestImageLayout(t *testing.T) {
	folder := t.TempDir()
	onHost(t, folder, "tar", "--extract", "--file", released(newVersion, ".image.tar"))
	index, err := layout.ImageIndexFromPath(folder)
	must(t, err)
	must(t, validate.Index(index))
	manifest, err := index.IndexManifest()
	must(t, err)
	if len(manifest.Manifests) != 1 {
		t.Fatalf("the index has %d images", len(manifest.Manifests))
	}
	equal(t, "the platform", manifest.Manifests[0].Platform.String(), "linux/"+runtime.GOARCH)
}

// loadImage finds the image by its name in manifest.json, like Docker.
func loadImage(t *testing.T) v1.Image {
	t.Helper()
	tag, err := name.NewTag("dynamo:" + newVersion)
	must(t, err)
	image, err := tarball.ImageFromPath(released(newVersion, ".image.tar"), &tag)
	must(t, err)
	return image
}

// unpack returns a root file system with only the files of the image, and the settings of the image.
func unpack(t *testing.T, image v1.Image) (*root, v1.Config) {
	t.Helper()
	file, err := image.ConfigFile()
	must(t, err)
	layers, err := image.Layers()
	must(t, err)
	r := newRoot(t)
	for _, layer := range layers {
		content, err := layer.Uncompressed()
		must(t, err)
		extract := exec.CommandContext(t.Context(), "tar", "--extract", "--numeric-owner", "--directory", r.folder)
		extract.Stdin = content
		output(t, extract)
		must(t, content.Close())
	}
	r.mountProc()
	r.env, r.directory, r.user = file.Config.Env, file.Config.WorkingDir, &syscall.Credential{}
	if _, err := fmt.Sscanf(file.Config.User, "%d:%d", &r.user.Uid, &r.user.Gid); err != nil || r.user.Uid == 0 {
		t.Fatalf("the user of the image is %q; it must be a number, and not root", file.Config.User)
	}
	return r, file.Config
}
