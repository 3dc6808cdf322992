package monitor

import (
	"bufio"
	"fmt"
	"strconv"
	"strings"
	"testing"
)

const (
	line   = `1767225600.123456 [3 [::1]:5000] "SET" "a] \"b" "" "\x00\xff\n\\"`
	parsed = `3 [::1]:5000 ["SET" "a] \"b" "" "\x00\xff\n\\"]`
)

func read(t *testing.T, text string) (commands []string, bad Unreadable) {
	t.Helper()
	bad, err := Read(bufio.NewReaderSize(strings.NewReader(text), 16), func(c *Command) {
		commands = append(commands, fmt.Sprintf("%d %s %q", c.Database, c.Client, c.Args))
	})
	if err != nil {
		t.Fatal(err)
	}
	return commands, bad
}

func TestWaysToSaveTheOutput(t *testing.T) {
	for name, text := range map[string]string{
		"redis-cli":        "OK\n" + line + "\n",
		"no last line end": line,
		"telnet":           "+OK\r\n+" + line + "\r\n",
		"Notepad":          "\ufeffOK\r\n\r\n" + line + "\r\n",
		"container":        "redis-1  | OK\nredis-1  | 2026-01-01T00:00:00.123456789Z " + line + "\n",
		"--csv or --json":  "\"OK\"\n" + strconv.Quote(line) + "\n",
	} {
		if got, bad := read(t, text); len(got) != 1 || got[0] != parsed || bad.Lines != 0 {
			t.Errorf("%s: %q, %+v", name, got, bad)
		}
	}
}

func TestUnreadableLines(t *testing.T) {
	got, bad := read(t, strings.Join([]string{line, "Error: Server closed the connection", line[:len(line)-2], line + "x", line}, "\n"))
	if len(got) != 2 || bad != (Unreadable{Lines: 3, First: 2}) {
		t.Errorf("%q, %+v", got, bad)
	}
}

func FuzzRead(f *testing.F) {
	f.Add(line)
	f.Add(strconv.Quote(line))
	f.Fuzz(func(t *testing.T, text string) {
		if got, _ := read(t, text+"\n"+line); len(got) == 0 || got[len(got)-1] != parsed {
			t.Errorf("the next line is read as %q", got)
		}
	})
}
