//go:build unix

package main

import (
	"bytes"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
)

// TestCrash checks that systemd restarts a node after each kind of crash, and not after wrong settings.
func TestCrash(t *testing.T) {
	if how := os.Getenv("CRASH_BY"); how != "" {
		crash(how)
	}
	unit, err := os.ReadFile("../../deploy/systemd/dynamo.service")
	if err != nil {
		t.Fatal(err)
	}
	list := regexp.MustCompile(`(?m)^Restart=on-failure\n(?s:.*)^RestartPreventExitStatus=(.*)$`).FindSubmatch(unit)
	if list == nil {
		t.Fatal("the unit does not say when it restarts")
	}
	staysDown := strings.Fields(string(list[1]))
	for how, says := range map[string]string{
		"panic": "panic: a bug", "fatal error": "fatal error: sync: unlock", "SIGQUIT": "SIGQUIT: quit", "settings": "invalid",
	} {
		t.Run(how, func(t *testing.T) {
			t.Parallel()
			cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestCrash$")
			cmd.Env = []string{"CRASH_BY=" + how, "GORACE=" + gorace, "PATH=" + os.Getenv("PATH")}
			out, err := cmd.CombinedOutput()
			if err == nil || !bytes.Contains(out, []byte(says)) {
				t.Fatalf("%v:\n%s", err, out)
			}
			status := cmd.ProcessState.Sys().(syscall.WaitStatus)
			end := strconv.Itoa(status.ExitStatus())
			if status.Signal() == syscall.SIGABRT {
				end = "SIGABRT"
			}
			if slices.Contains(staysDown, end) != (how == "settings") || how != "settings" && end != "SIGABRT" {
				t.Errorf("the process ends with %v, and the unit does not restart after %v", err, staysDown)
			}
		})
	}
}

// crash runs the program with wrong settings. Before it reads them, it may end in another way.
func crash(how string) {
	cobra.OnInitialize(func() {
		var limit syscall.Rlimit
		if err := syscall.Getrlimit(syscall.RLIMIT_CORE, &limit); err != nil || limit.Cur != 0 {
			os.Exit(cli.ExitOK) // a crash would leave a core dump
		}
		switch how {
		case "panic":
			go panic("a bug")
		case "fatal error":
			new(sync.Mutex).Unlock()
		case "SIGQUIT":
			_ = syscall.Kill(os.Getpid(), syscall.SIGQUIT)
		default:
			return
		}
		time.Sleep(patience) // real time: the limit for the crash, which ends this process
	})
	var limit syscall.Rlimit
	if syscall.Getrlimit(syscall.RLIMIT_CORE, &limit) == nil {
		limit.Cur = limit.Max
		_ = syscall.Setrlimit(syscall.RLIMIT_CORE, &limit)
	}
	os.Args = []string{"dynamo", "serve", "--id", "n1", "--n", "0"}
	main()
}
