package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

const (
	// fewPartitions makes partitions as large as those of a node with 64 times the data and the default settings.
	fewPartitions = "16"
	// keysPerDifference says how many keys need repair: one in so many.
	keysPerDifference = 1000
	// timeoutPerKey is added to the timeout of a step for each key, so a step must move at least 1 MB a second.
	timeoutPerKey = time.Millisecond
	// statusPause is the time between two requests for the status.
	statusPause = 100 * time.Millisecond
)

// moves measures how fast a cluster moves its data. The third node is the one that stops, crashes and loses its disk.
type moves struct {
	load
	*dynamo
	results *readings
	backup  string  // path of the file
	bytes   float64 // in the directory of one node
	cp      float64 // bytes a second of a synced copy of this directory
}

// measureMoves starts a cluster, lets fill write the keys, and measures all that moves them.
func (l load) measureMoves(r *readings, fill func(store) error) error {
	dir, err := os.MkdirTemp(l.dir, "peer-bench-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	m := &moves{load: l, results: r, backup: filepath.Join(dir, "backup")}
	filled := func() error { return fill(m.dynamo) }
	if err := m.withCluster(nil, m.preload, filled, m.copyDirectory, m.crash, m.refill, m.joinAndLeave, m.replace, m.backUp); err != nil {
		return err
	}
	return m.withCluster([]string{"--partitions", fewPartitions}, m.restore, m.repair)
}

// withCluster is withNodes for nodes with these flags.
func (m *moves) withCluster(flags []string, steps ...func() error) error {
	return m.withNodes(&dynamo{engine: "pebble", flags: flags}, steps...)
}

// withNodes starts an empty cluster with limited memory, and takes the steps. Each begins when the nodes are idle.
func (m *moves) withNodes(nodes *dynamo, steps ...func() error) error {
	m.dynamo, nodes.memory = nodes, volumeMemory
	return m.withServers(volumeStore, m.dynamo, 0, func() error {
		for _, step := range steps {
			if err := errors.Join(step(), settle(m.dynamo)); err != nil {
				return err
			}
		}
		return nil
	})
}

// stepContext returns a context with the timeout of a step.
func (m *moves) stepContext() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), 5*time.Minute+time.Duration(m.keys)*timeoutPerKey)
}

// runProgram runs a program to its end.
func (m *moves) runProgram(name string, args ...string) error {
	ctx, cancel := m.stepContext()
	defer cancel()
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = procs.Environment()
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("%v: %w: %s", cmd, errors.Join(err, ctx.Err()), out)
	}
	return nil
}

// operate runs a command of dynamo that asks a node.
func (m *moves) operate(n *procs.Node, args ...string) error {
	return m.runProgram(n.Program, append(args, "--addr", n.Addr, "--profile", "off")...)
}

// addRate adds the row of a step that has moved a share of a node's data since began.
func (m *moves) addRate(row string, share float64, began time.Time) {
	rate := share * m.bytes / time.Since(began).Seconds()
	m.results.add(row, 1/rate, "%.1f MB/s, %.3f × cp", rate/1e6, rate/m.cp)
}

func (m *moves) dataOf(id string) string { return filepath.Join(m.dynamo.dir, id) }

// stopThird shuts the third node down, and returns its data directory.
func (m *moves) stopThird() (dir string, err error) {
	ctx, cancel := m.stepContext()
	defer cancel()
	n := m.cluster[2]
	return m.dataOf(n.ID), n.Stop(ctx)
}

// startThird starts the third node again, and returns when it serves.
func (m *moves) startThird() error {
	ctx, cancel := m.stepContext()
	defer cancel()
	if err := m.cluster[2].Restart(ctx); err != nil {
		return err
	}
	m.servers[2] = m.cluster[2].Process()
	return m.cluster[2].Serves(ctx)
}

// await waits until the status of a node meets a condition.
func (m *moves) await(n *procs.Node, what string, met func(*nodestatus.Status) bool) error {
	ctx, cancel := m.stepContext()
	defer cancel()
	deadline, _ := ctx.Deadline()
	err := eventually.Within(ctx, time.Until(deadline), statusPause, func() error {
		if err := n.Process().Err(); err != nil {
			cancel() // a process that has ended will never meet the condition
			return err
		}
		s, err := n.Status(ctx)
		if err == nil && !met(&s) {
			return errors.New("its status does not show that")
		}
		return err
	})
	if err != nil {
		return fmt.Errorf("wait until %s %s: %w", n.ID, what, err)
	}
	return nil
}

// copyDirectory measures a stop, a synced copy of the node's directory, and a start.
func (m *moves) copyDirectory() error {
	began := time.Now()
	dir, err := m.stopThird()
	if err != nil {
		return err
	}
	stop := time.Since(began).Seconds()
	if m.bytes, err = sizeOf(dir); err != nil {
		return err
	}
	began = time.Now()
	if err := m.copySynced(dir); err != nil {
		return err
	}
	m.cp = m.bytes / time.Since(began).Seconds()
	m.results.add("synced cp of a node's directory", 1/m.cp, "%.2f GB at %.0f MB/s", m.bytes/1e9, m.cp/1e6)
	if err := os.RemoveAll(copyOf(dir)); err != nil {
		return err
	}
	began = time.Now()
	if err := m.startThird(); err != nil {
		return err
	}
	start := time.Since(began).Seconds()
	m.results.add("stop and start", stop+start, "%.1f and %.1f s", stop, start)
	return nil
}

func copyOf(dir string) string { return dir + ".copy" }

// copySynced copies a directory, and returns when the copy is on the disk.
func (m *moves) copySynced(dir string) error {
	if err := m.runProgram("cp", "--archive", "--reflink=never", dir, copyOf(dir)); err != nil {
		return err
	}
	return m.runProgram("sync", "--file-system", copyOf(dir))
}

// sizeOf returns the bytes in the files below a directory.
func sizeOf(dir string) (bytes float64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			bytes += float64(info.Size())
		}
		return err
	})
	return bytes, err
}

// crash measures how long a node lacks hash trees after SIGKILL.
func (m *moves) crash() error {
	if err := m.cluster[2].Kill(); err != nil {
		return err
	}
	began := time.Now()
	if err := m.startThird(); err != nil {
		return err
	}
	if err := m.await(m.cluster[2], "has its hash trees", hasTrees); err != nil {
		return err
	}
	took := time.Since(began).Seconds()
	m.results.add("hash trees after a crash", took, "%.1f s", took)
	return nil
}

func hasTrees(s *nodestatus.Status) bool {
	return s.AntiEntropy.Pairs > 0 && s.AntiEntropy.TreesBuilding == 0
}

// refill measures how fast an empty disk gets its data.
func (m *moves) refill() error {
	began, err := m.replaceDisk()
	if err == nil {
		m.addRate("refill of an empty disk", 1, began)
	}
	return err
}

// replaceDisk gives the third node an empty disk, and returns when that is filled.
func (m *moves) replaceDisk() (began time.Time, err error) {
	dir, err := m.stopThird()
	if err != nil {
		return began, err
	}
	if err := os.RemoveAll(dir); err != nil {
		return began, err
	}
	began = time.Now()
	if err := m.startThird(); err != nil {
		return began, err
	}
	return began, m.operate(m.cluster[2], "layout", "--wait")
}

// startNode starts a further node.
func (m *moves) startNode(id string, flags ...string) (*procs.Node, error) {
	ctx, cancel := m.stepContext()
	defer cancel()
	first := m.cluster[0]
	args := slices.Concat([]string{"serve", "--id", id, "--data", m.dataOf(id), "--join", first.Addr}, flags)
	n := &procs.Node{ID: id, Program: first.Program, Args: args, Spawn: first.Spawn}
	return n, n.Start(ctx, procs.AnyPort)
}

// discard stops a node that has left, and frees its disk space.
func (m *moves) discard(n *procs.Node) error {
	ctx, cancel := m.stepContext()
	defer cancel()
	return errors.Join(n.Stop(ctx), os.RemoveAll(m.dataOf(n.ID)))
}

// joinAndLeave measures how fast a fourth node gets its partitions, and gives them back.
func (m *moves) joinAndLeave() error {
	const share = 0.75 // each of four nodes has three quarters of the keys
	began := time.Now()
	n, err := m.startNode("n4")
	if err != nil {
		return err
	}
	defer n.Close()
	if err := m.operate(m.cluster[0], "layout", "--wait", "--nodes", "4"); err != nil {
		return err
	}
	m.addRate("join", share, began)
	if err := settle(m.dynamo); err != nil {
		return err
	}
	began = time.Now()
	if err := m.operate(m.cluster[0], "leave", n.ID, "--wait"); err != nil {
		return err
	}
	m.addRate("leave", share, began)
	return m.discard(n)
}

// replace measures how fast a spare node takes the place of the third one, which runs meanwhile.
func (m *moves) replace() error {
	n, err := m.startNode("n5", "--spare")
	if err != nil {
		return err
	}
	old := m.cluster[2]
	defer old.Close()
	m.cluster[2], m.servers[2] = n, n.Process()
	if err := m.await(n, "has joined", func(s *nodestatus.Status) bool { return s.Serving }); err != nil {
		return err
	}
	began := time.Now()
	if err := m.operate(n, "replace", old.ID, n.ID, "--wait"); err != nil {
		return err
	}
	m.addRate("replace", 1, began)
	return m.discard(old)
}

func (m *moves) backUp() error {
	began := time.Now()
	if err := m.operate(m.cluster[0], "backup", m.backup); err != nil {
		return err
	}
	m.addRate("backup", 1, began)
	return nil
}

func (m *moves) restore() error {
	began := time.Now()
	if err := m.operate(m.cluster[0], "restore", m.backup); err != nil {
		return err
	}
	m.addRate("restore", 1, began)
	return os.Remove(m.backup)
}

// repair measures how much the nodes read to repair a few keys of the third one.
func (m *moves) repair() error {
	for _, n := range m.cluster { // a tree that grows reads its partition, and may be too slow for settle to notice
		if err := m.await(n, "has built its trees", func(s *nodestatus.Status) bool { return s.AntiEntropy.TreesBuilding == 0 }); err != nil {
			return err
		}
	}
	keys := max(m.keys/keysPerDifference, 1)
	if err := m.loseWrites(keys); err != nil {
		return err
	}
	repaired, err := m.countRepaired(m.cluster[:2])
	if err != nil {
		return err
	}
	before, began := []float64{readBytes(m.pids()[0]), readBytes(m.pids()[1]), 0}, time.Now()
	if err := m.startThird(); err != nil {
		return err
	}
	for _, n := range m.cluster {
		if err := m.await(n, "has compared its partitions", func(s *nodestatus.Status) bool { return s.AntiEntropy.Since.After(began) }); err != nil {
			return err
		}
	}
	most := 0.0
	for i, pid := range m.pids() {
		most = max(most, (readBytes(pid)-before[i])/float64(keys*m.size))
	}
	after, err := m.countRepaired(m.cluster)
	if err != nil {
		return err
	}
	if after-repaired < keys {
		return fmt.Errorf("anti-entropy has repaired only %d of %d keys", after-repaired, keys)
	}
	m.results.add("repair of 0.1 % of the keys", most, "reads %.0f × what differs", most)
	return nil
}

// loseWrites overwrites some keys, and leaves the third node stopped with a copy of its directory from before. The others
// have no hints for it then, so only anti-entropy repairs these keys.
func (m *moves) loseWrites(keys int) error {
	dir, err := m.stopThird()
	if err != nil {
		return err
	}
	if err := m.copySynced(dir); err != nil {
		return err
	}
	if err := m.startThird(); err != nil {
		return err
	}
	for i := range keys {
		err := retry(time.Minute, func(ctx context.Context) error {
			_, err := m.client.Put(ctx, keyOf(i), make([]byte, m.size), nil, client.Overwrite(), client.WithW(3), client.Strict())
			return err
		})
		if err != nil {
			return err
		}
	}
	if _, err := m.stopThird(); err != nil {
		return err
	}
	m.cluster[2].Args = append(m.cluster[2].Args, "--force-serve") // a slow copy may be too old
	return errors.Join(os.RemoveAll(dir), os.Rename(copyOf(dir), dir))
}

// countRepaired returns how many keys the anti-entropy of some nodes has repaired.
func (m *moves) countRepaired(nodes procs.Cluster) (keys int, err error) {
	for _, n := range nodes {
		s, err := n.Status(context.Background())
		if err != nil {
			return 0, err
		}
		keys += int(s.AntiEntropy.Repaired)
	}
	return keys, nil
}
