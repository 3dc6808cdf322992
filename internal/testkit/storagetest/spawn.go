package storagetest

import (
	"bufio"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Spawn runs the calling test in another process, with additional environment
// variables. It calls onLine with each line of the output. onLine may call kill
// (SIGKILL), and returns whether it has handled the line. Spawn returns the state of
// the process after its end, and the rest of the output.
func Spawn(t testing.TB, env []string, onLine func(line string, kill func()) bool) (state *os.ProcessState, output string) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	cmd.Env = append(os.Environ(), env...)
	var other strings.Builder
	cmd.Stderr = &other
	stdout, err := cmd.StdoutPipe()
	must(t, "pipe", err)
	must(t, "start", cmd.Start())
	kill := func() { _ = cmd.Process.Kill() } // if the process has already ended, its state shows this
	var lines []string
	for s := bufio.NewScanner(stdout); s.Scan(); {
		if !onLine(s.Text(), kill) {
			lines = append(lines, s.Text())
		}
	}
	_ = cmd.Wait() // the state of the process is more useful
	return cmd.ProcessState, strings.Join(append(lines, other.String()), "\n")
}
