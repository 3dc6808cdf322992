package redis

import (
	"encoding/json"
	"os"
	"os/exec"
	"testing"
	"time"
)

// maxPhaseOverrun is how long a program may need beyond the length of a phase, to start, connect and finish its last calls.
const maxPhaseOverrun = 2 * time.Minute

// loadPhase tells a program what to do. Each caller repeats one call of the library with a random key.
type loadPhase struct {
	Library       string   `json:"library"`
	Addrs         []string `json:"addrs"` // each gets one client of the library, and an equal share of the callers
	Callers       int      `json:"callers"`
	Keys          []string `json:"keys"`
	Limit         int      `json:"limit"` // calls that may pass for one key in one window
	WindowSeconds int      `json:"windowSeconds"`
	Millis        int64    `json:"millis"`
}

// loadResult is what happened in a phase.
type loadResult struct {
	Calls         []int   `json:"calls"`  // for each key, the calls without an error
	Passed        []int   `json:"passed"` // for each key, the calls that the limiter allowed, or that held the lock alone
	Errors        int     `json:"errors"`
	LastError     string  `json:"lastError"`
	SlowestMillis float64 `json:"slowestMillis"`

	elapsed   time.Duration // until the last call has ended
	serverCPU time.Duration
}

// loadProgram is a process of libraries/Load.java or libraries/load.js. It reads and writes lines of JSON. It answers each
// loadPhase with "started" when it has connected, with a loadResult, and with "closed" when it has disconnected.
type loadProgram struct {
	process *os.Process
	input   *json.Encoder
	output  *json.Decoder
}

// startLoadProgram starts a program, which ends with the test.
func startLoadProgram(t *testing.T, words ...string) *loadProgram {
	t.Helper()
	command := exec.CommandContext(t.Context(), words[0], words[1:]...)
	command.Env = append(command.Environ(), clientEnvironment(t)...)
	command.Stderr = t.Output()
	input, err := command.StdinPipe()
	must(t, err)
	output, err := command.StdoutPipe()
	must(t, err)
	must(t, command.Start())
	t.Cleanup(func() { _ = command.Wait() }) // the context has killed it
	return &loadProgram{process: command.Process, input: json.NewEncoder(input), output: json.NewDecoder(output)}
}

// run runs a phase, and measures the CPU time of the server processes meanwhile.
func (p *loadProgram) run(t *testing.T, phase loadPhase, serverPIDs []int) (result loadResult) {
	t.Helper()
	timeout := time.Duration(phase.Millis)*time.Millisecond + maxPhaseOverrun
	watchdog := time.AfterFunc(timeout, func() { _ = p.process.Kill() })
	defer watchdog.Stop()
	receive := func(line any) {
		if err := p.output.Decode(line); err != nil {
			t.Fatalf("the program has failed, or needed more than %v: %v", timeout, err)
		}
	}

	must(t, p.input.Encode(phase))
	receive(new(string)) // started
	began := time.Now()
	cpuBefore := cpuTime(t, serverPIDs)
	receive(&result)
	result.elapsed = time.Since(began)
	result.serverCPU = cpuTime(t, serverPIDs) - cpuBefore
	receive(new(string)) // closed
	return result
}
