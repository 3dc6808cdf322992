package benchmark

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/client"
	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

// The kinds of the client's errors are the error codes of the HTTP API, so that results of
// both protocols can be compared.
func TestBenchFailures(t *testing.T) {
	for kind, want := range map[error]string{
		client.ErrTimeout: "timeout", client.ErrQuorum: "quorum", client.ErrOverloaded: "overloaded",
		client.ErrTooManySiblings: "too_many_siblings", client.ErrInvalidRequest: "invalid_request",
	} {
		err := failure(&client.Error{Op: "put", Kind: kind, Cause: context.DeadlineExceeded})
		if f, ok := errors.AsType[*bench.Failure](err); !ok || f.Kind != want || !errors.Is(err, kind) {
			t.Errorf("%v is counted as %v, want %s", kind, err, want)
		}
	}
	if err := failure(&client.Error{Op: "get", Kind: client.ErrKeyNotFound}); !errors.Is(err, bench.ErrNotFound) {
		t.Errorf("the error of a missing key is %v", err)
	}
	if err := failure(nil); err != nil {
		t.Errorf("the error of a success is %v", err)
	}
	other := errors.New("other")
	if err := failure(other); !errors.Is(err, other) {
		t.Errorf("an unknown error becomes %v", err)
	}
}

// Invalid flags are refused before anything starts.
func TestInvalidFlags(t *testing.T) {
	ended, cancel := context.WithCancel(t.Context())
	cancel() // so flags that are accepted by mistake start nothing
	for line, want := range map[string]string{
		"--workload e":                        `workload is "e", which scans`,
		"--workload z":                        `a, b, c, d, f are allowed`,
		"--op scan":                           `op is "scan"; put and get are allowed`,
		"--op put --workload a":               `--workload and --op are mutually exclusive`,
		"--distribution normal":               `uniform, zipfian, latest are allowed`,
		"--job nap":                           `job is "nap"; set, get, login, .* are allowed`,
		"--job login --op put":                `--job and --op are mutually exclusive`,
		"--job login --protocol http":         `--job and --protocol are mutually exclusive`,
		"--job cart --value-size 10":          `the job cart writes no values`,
		"--values xml":                        `values is "xml"; it must be random or json`,
		"--keys 0":                            `keys is 0; it must be between 1`,
		"--value-size -1":                     `value-size is -1; it must be between 0`,
		"--concurrency 0":                     `concurrency is 0; it must be between 1 and 16384`,
		"--duration 1ms":                      `duration is 1ms; it must be between 100ms`,
		"--warmup -1s":                        `warmup is -1s; it must be between 0s`,
		"--timeout 2h":                        `timeout is 2h0m0s; it must be between 1ms and 1m`,
		"--phase never":                       `it must be load, run or all`,
		"--progress maybe":                    `it must be auto, lines or off`,
		"--rate fast":                         `rate is "fast"; it must be a number up to`,
		"--rate 0":                            `rate is "0"`,
		"--rate NaN%":                         `such as 70%`,
		"--protocol carrier-pigeon":           `protocol is "carrier-pigeon"; .*http`,
		"--plot run.png":                      `must end in .svg`,
		"--plot run.svg --phase load":         `needs a run`,
		"--timeline":                          `--timeline needs --json`,
		"--self --addr 127.0.0.1:1":           `--addr and --self are mutually exclusive`,
		"--addr=":                             `name a node with --addr`,
		"--self --phase run":                  `have no keys; use all`,
		"--nodes 3":                           `--nodes needs --self`,
		"--engine memory":                     `--engine is a node setting`,
		"--self --nodes 99":                   `nodes is 99; it must be between 1 and 16`,
		"--self --engine none":                `engine is "none"; it must be pebble`,
		"--self --listen 127.0.0.1:1":         `unknown flag: --listen`,
		"--kill-at 1s":                        `a fault needs a node started by --self`,
		"--self --kill-at 1h":                 `within the run, which lasts 10s`,
		"--self --kill-at -1s":                `within the run`,
		"--self --restart-at 1s":              `^dynamo: restart-at is 1s; it needs --kill-at$`,
		"--self --cont-at 1s":                 `^dynamo: cont-at is 1s; it needs --stop-at$`,
		"--self --kill-at 2s --restart-at 1s": `^dynamo: restart-at is 1s; it must be later than kill-at, which is 2s$`,
		"--self --stop-at 2s --cont-at 1s":    `must be later than stop-at`,
		"--self --kill-at 1s --stop-at 2s":    `a run has only one fault`,
		"--self --kill-at 1s --fault-node n9": `it must be between n1 and n3`,
		"--self --fault-node n1":              `need --kill-at or --stop-at`,
		"--self --kill-at 1s --settle 0s":     `settle is 0s`,
		"--self --kill-at 1s --phase load":    `a fault needs a run`,
		"--self --clean":                      `omit --clean`,
		"now":                                 `bench takes no arguments`,
	} {
		var stderr strings.Builder
		cmd := newBench()
		cmd.SilenceErrors, cmd.SilenceUsage = true, true
		cmd.SetArgs(strings.Fields(line))
		if code := cli.Report(&stderr, cmd.ExecuteContext(ended)); code != cli.ExitUsage || !regexp.MustCompile("(?m)"+want).MatchString(stderr.String()) {
			t.Errorf("%s: exit code %d, %s; want %s", line, code, stderr.String(), want)
		}
	}
}
