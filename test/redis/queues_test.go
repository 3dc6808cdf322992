package redis

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"
)

// Each program in the folder queues has the arguments "work URL" or "add URL". A producer reads the names of jobs from its standard input,
// and prints "added NAME" or "failed NAME" for each. A worker appends each name to the file runs in the folder JOBS_FOLDER. But the job
// "retry" first fails once, and "killed" first kills its worker. The producer gives "delay" a delay.

// queueLibrary is a program with what its library can do.
type queueLibrary struct {
	file    string
	special []string // the jobs that must run, among retry, delay and killed
}

// TestQueues runs each library with a producer at one node and workers at the other two. All share the default database.
func TestQueues(t *testing.T) {
	all := []string{"retry", "delay", "killed"}
	libraries := []queueLibrary{
		{"asynq", all}, // first, because it waits two minutes for the job of a dead worker
		{"celery_jobs.py", all},
		{"rq_jobs.py", all},
		{"dramatiq_jobs.py", all},
		{"huey_jobs.py", all},
		{"arq_jobs.py", all},
		{"saq_jobs.py", all},
		{"taskiq_jobs.py", []string{"retry", "killed"}},
		{"faststream_jobs.py", []string{"retry", "killed"}},
		{"channels_jobs.py", nil},
		{"bullmq.js", all},
		{"bull.js", all},
		{"socketio.js", nil},
		{"sidekiq.rb", []string{"retry", "delay"}},
		{"laravel.php", all},
	}
	compareWithRedis(t, nil, func(t *testing.T, addrs []string) {
		var running sync.WaitGroup
		turns := make(chan struct{}, 4) // most of the time is spent waiting
		for _, l := range libraries {
			turns <- struct{}{}
			running.Go(func() {
				defer func() { <-turns }()
				t.Run(l.file, func(t *testing.T) { l.check(t, addrs) })
			})
		}
		running.Wait()
	})
}

func (l queueLibrary) check(t *testing.T, addrs []string) {
	q := newQueue(t, l.file)
	producer := q.startProducer("redis://" + addrs[0])
	q.startWorker("redis://" + addrs[1])
	q.startWorker("redis://" + addrs[2])
	// Some libraries deliver only what is added after a worker has started, or look for abandoned jobs only after a new one.
	awaitBesideOthers := func(what string, isDone func() bool) {
		for deadline := time.Now().Add(4 * time.Minute); !isDone(); time.Sleep(time.Second) { // real time: other processes
			if time.Now().After(deadline) {
				t.Fatalf("%s: these jobs have run: %v", what, q.runs())
			}
			must(t, producer.add("other"))
		}
	}
	awaitBesideOthers("no worker runs", func() bool { return q.runs()["other"] > 0 })

	wanted := slices.DeleteFunc(slices.Clone(l.special), func(name string) bool { return name == "killed" })
	for i := range 40 {
		wanted = append(wanted, fmt.Sprint("job-", i))
	}
	for _, name := range wanted {
		must(t, producer.add(name))
	}
	awaitBesideOthers("jobs are missing", func() bool { return len(q.missing(wanted)) == 0 })

	must(t, producer.add("killed"))
	awaitBesideOthers("no worker was killed", func() bool {
		_, err := os.Stat(filepath.Join(q.folder, "killed"))
		return err == nil
	})
	q.startWorker("redis://" + addrs[0])
	before := q.runs()["other"]
	awaitBesideOthers("the queue has not recovered", func() bool { return len(q.missing(l.special)) == 0 && q.runs()["other"] > before })
}

// jobQueue starts the processes of one library.
type jobQueue struct {
	t       *testing.T
	command []string
	folder  string
}

func newQueue(t *testing.T, file string) *jobQueue {
	t.Helper()
	if os.Getenv("REDIS_QUEUES") == "" {
		t.Fatal("REDIS_QUEUES is not set: run make queues-check")
	}
	q := &jobQueue{t: t, folder: t.TempDir()}
	must(t, os.WriteFile(filepath.Join(q.folder, "runs"), nil, 0o600))
	if interpreter, found := interpreters[filepath.Ext(file)]; found {
		q.command = []string{interpreter, "queues/" + file}
	} else {
		q.command = []string{filepath.Join(q.folder, file)}
		run(t, exec.CommandContext(t.Context(), "go", "build", "-o", q.command[0], "./queues/"+file))
	}
	return q
}

func (q *jobQueue) newCommand(mode, url string) *exec.Cmd {
	cmd := exec.CommandContext(q.t.Context(), q.command[0], slices.Concat(q.command[1:], []string{mode, url})...)
	installed := os.Getenv("REDIS_QUEUES")
	cmd.Env = append(os.Environ(), "JOBS_FOLDER="+q.folder, "PYTHONPATH="+installed+"/python", "NODE_PATH="+installed+"/node_modules",
		"PYTHONPYCACHEPREFIX="+installed+"/compiled")
	return cmd
}

// start starts a process. The end of the test kills it with its children, and shows its log after a failure.
func (q *jobQueue) start(cmd *exec.Cmd) (exited <-chan struct{}) {
	q.t.Helper()
	log, err := os.CreateTemp(q.folder, "log")
	must(q.t, err)
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Setpgid: true}
	must(q.t, errors.Join(cmd.Start(), log.Close()))
	done := make(chan struct{})
	go func() {
		_ = cmd.Wait() // it is always killed
		close(done)
	}()
	q.t.Cleanup(func() {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // a job may have killed it
		if <-done; q.t.Failed() {
			logged, _ := os.ReadFile(log.Name())
			q.t.Logf("%s has logged:\n%s", cmd, logged[max(0, len(logged)-2000):])
		}
	})
	return done
}

func (q *jobQueue) startWorker(url string) (exited <-chan struct{}) {
	return q.start(q.newCommand("work", url))
}

// runs returns how often each job has run.
func (q *jobQueue) runs() map[string]int {
	text, err := os.ReadFile(filepath.Join(q.folder, "runs"))
	if err != nil {
		q.t.Error(err)
	}
	counts := map[string]int{}
	for name := range strings.FieldsSeq(string(text)) {
		counts[name]++
	}
	return counts
}

// missing returns those of some jobs that have not run.
func (q *jobQueue) missing(names []string) []string {
	runs := q.runs()
	return slices.DeleteFunc(slices.Clone(names), func(name string) bool { return runs[name] > 0 })
}

// producer is a process that adds jobs.
type producer struct {
	names   io.Writer
	replies *bufio.Scanner
}

func (q *jobQueue) startProducer(url string) producer {
	q.t.Helper()
	cmd := q.newCommand("add", url)
	names, inErr := cmd.StdinPipe()
	replies, outErr := cmd.StdoutPipe()
	must(q.t, errors.Join(inErr, outErr))
	q.start(cmd)
	return producer{names, bufio.NewScanner(replies)}
}

// add returns nil if the library has acknowledged a job.
func (p producer) add(name string) error {
	if _, err := fmt.Fprintln(p.names, name); err != nil {
		return err
	}
	if !p.replies.Scan() || p.replies.Text() != "added "+name {
		return fmt.Errorf("the producer answers %q to the job %s", p.replies.Text(), name)
	}
	return nil
}
