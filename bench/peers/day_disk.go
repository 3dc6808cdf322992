package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"

	"github.com/dynamo-kv/dynamo/bench/peers/clouddisk"
)

// The memory of a node per session. These are the proportions of 10 million sessions on a machine with 2 GiB.
const (
	pageCachePerKey = 115
	nodeCachePerKey = 27 // for each of its two caches
)

// workingTree stands for the present sources among git revisions.
const workingTree = "."

// installSource is the file that adds the disk model to the program.
const installSource = `package main

import "github.com/dynamo-kv/dynamo/internal/clouddisk"

func init() { clouddisk.Install() }
`

// buildWithDiskModel builds a git revision with package clouddisk in a folder, and returns the path of the program. It must run
// in the root of the repository, which it does not change.
func buildWithDiskModel(revision, dir string) (program string, err error) {
	root, err := os.Getwd()
	if err != nil {
		return "", err
	}
	model, err := filepath.Glob(filepath.Join(root, "bench/peers/clouddisk/*.go"))
	if err != nil || len(model) == 0 {
		return "", errors.New("-cloud-disk must run in the root of the repository, as make peers does")
	}
	source, name := root, "new"
	if revision != workingTree {
		source, name = filepath.Join(dir, "source"), filepath.Base(revision)
		if err := runIn(root, "git", "archive", "--prefix=source/", "-o", source+".tar", revision); err != nil {
			return "", err
		}
		if err := runIn(dir, "tar", "-xf", source+".tar"); err != nil {
			return "", err
		}
	}
	install, overlay := filepath.Join(dir, "install.go"), filepath.Join(dir, "overlay.json")
	added := map[string]string{filepath.Join(source, "cmd/dynamo/clouddisk.go"): install}
	for _, file := range model {
		added[filepath.Join(source, "internal/clouddisk", filepath.Base(file))] = file
	}
	text, err := json.Marshal(map[string]any{"Replace": added})
	if err := errors.Join(err, os.WriteFile(overlay, text, 0o600), os.WriteFile(install, []byte(installSource), 0o600)); err != nil {
		return "", err
	}
	program = filepath.Join(dir, "bin", name)
	return program, runIn(source, "go", "build", "-buildvcs=false", "-overlay", overlay, "-o", program, "./cmd/dynamo")
}

func runIn(dir, name string, args ...string) error {
	cmd := exec.CommandContext(context.Background(), name, args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "CGO_ENABLED=0")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, err, out)
	}
	return nil
}

// moveToCloudDisks restarts all nodes with the disk model and with small, empty caches. Filling them that way would take too long.
func (d *day) moveToCloudDisks() error {
	ctx, cancel := d.stepContext()
	defer cancel()
	for _, n := range d.cluster {
		if err := n.Stop(ctx); err != nil {
			return err
		}
	}
	d.env = []string{fmt.Sprint(clouddisk.CacheVariable, "=", pageCachePerKey*d.keys), clouddisk.CountsVariable + "=" + d.dynamo.dir}
	size := strconv.Itoa(max(1<<20, nodeCachePerKey*d.keys))
	caches := []string{"--cache-bytes", size, "--record-cache-bytes", size}
	d.flags = append(d.flags, caches...)
	for i, n := range d.cluster {
		n.Args = append(n.Args, caches...)
		if err := n.Restart(ctx); err != nil {
			return err
		}
		d.servers[i] = n.Process()
	}
	return d.cluster.Ready(ctx)
}

// diskCounts returns the operations of all modelled disks so far, including those of processes that have ended.
func (d *day) diskCounts() (sum clouddisk.Counts, err error) {
	files, err := filepath.Glob(d.dataOf("*.json"))
	for _, file := range files {
		var counts clouddisk.Counts
		text, errRead := os.ReadFile(file)
		err = errors.Join(err, errRead, json.Unmarshal(text, &counts))
		sum.Add(counts, 1)
	}
	return sum, err
}
