package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
)

// A blocked reader does not block the writer. Later it gets the oldest lines complete and
// in order, then the number of dropped lines, then new lines.
func TestOutputWithBlockedReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		o := newOutput(w)
		const lines = 100_000
		for i := range lines {
			_, _ = fmt.Fprintf(o, "line %06d of the log\n", i)
		}
		dropped := int(o.Dropped())
		if dropped == 0 || dropped > lines-maxOutputBytes/32 {
			t.Fatalf("%d of %d lines are dropped, of which a queue holds %d bytes", dropped, lines, maxOutputBytes)
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		o.flush(ctx)
		if ctx.Err() == nil {
			t.Error("flush reports that all lines are written, but nobody has read them")
		}

		var read bytes.Buffer
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			_, _ = io.Copy(&read, r)
		}()
		o.flush(t.Context())
		_, _ = o.Write([]byte("the last line\n"))
		o.flush(t.Context())
		_ = w.Close()
		<-ended

		var want strings.Builder
		for i := range lines - dropped {
			fmt.Fprintf(&want, "line %06d of the log\n", i)
		}
		fmt.Fprintf(&want, "dynamo: warning: %d lines of output were dropped because writing failed or was too slow\nthe last line\n", dropped)
		if read.String() != want.String() {
			t.Errorf("%d bytes were read, want %d; they end in %q", read.Len(), want.Len(), read.String()[max(0, read.Len()-200):])
		}
	})
}

// faultyFile accepts a number of bytes and then fails, with one error after another.
type faultyFile struct {
	bytes.Buffer
	left   int
	errors []error
}

func (f *faultyFile) Write(b []byte) (int, error) {
	if len(b) <= f.left || len(f.errors) == 0 {
		f.left -= len(b)
		return f.Buffer.Write(b)
	}
	n, _ := f.Buffer.Write(b[:max(f.left, 0)])
	f.left = 0
	err := f.errors[0]
	f.errors = f.errors[1:]
	return n, err
}

// Lines that cannot be written are counted. A line that was written partly is completed.
func TestOutputWithErrors(t *testing.T) {
	for name, c := range map[string]struct {
		file    *faultyFile
		want    string
		dropped uint64
	}{
		"a full disk": {
			&faultyFile{left: 9, errors: []error{syscall.ENOSPC}},
			"one\ntwo\nthree\n{1 lost}\nfive\nsix\n", 1,
		},
		"a full disk, for longer": {
			&faultyFile{left: 9, errors: []error{syscall.ENOSPC, syscall.ENOSPC}},
			"one\ntwo\nthree\n{2 lost}\nsix\n", 2,
		},
		"no reader":         {&faultyFile{errors: []error{syscall.EPIPE}}, "{4 lost}\nfive\nsix\n", 4},
		"closed":            {&faultyFile{errors: []error{os.ErrClosed}}, "{4 lost}\nfive\nsix\n", 4},
		"full for a moment": {&faultyFile{left: 5, errors: []error{syscall.EAGAIN, syscall.EAGAIN}}, "one\ntwo\nthree\nfour\nfive\nsix\n", 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				o := newOutput(c.file)
				o.setNotice(func(lines uint64) []byte { return fmt.Appendf(nil, "{%d lost}\n", lines) })
				for _, lines := range []string{"one\ntwo\nthree\nfour\n", "five\n", "six\n"} {
					if _, err := o.Write([]byte(lines)); err != nil {
						t.Error(err)
					}
					o.flush(t.Context())
				}
				if o.Dropped() != c.dropped {
					t.Errorf("%d lines are counted as dropped, want %d", o.Dropped(), c.dropped)
				}
				if got := c.file.String(); got != c.want {
					t.Errorf("the file has %q, want %q", got, c.want)
				}
			})
		})
	}
}

// The line of a library waits for a short time to be written, because the process may end
// after it. Further lines do not wait while the reader is blocked.
func TestLinesOfLibrariesWaitOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, w := io.Pipe()
		o := newOutput(w)
		began := time.Now()
		for range 100 {
			_, _ = libraryOutput{o}.Write([]byte("a line of a library\n"))
		}
		if d := time.Since(began); d != libraryWait {
			t.Errorf("100 lines waited %v, want %v", d, libraryWait)
		}
		_ = r.Close()
		o.flush(t.Context())
	})
}

// The log reports dropped lines in its own format, and its handler reports them to the
// metrics.
func TestDroppedLogLines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		file := &faultyFile{errors: []error{errors.New("the disk is gone")}}
		cmd := &cobra.Command{}
		errs := newOutput(file)
		cmd.SetErr(errs)
		logger, err := (&Logging{Level: "error", Format: "json"}).Logger(cmd)
		if err != nil {
			t.Fatal(err)
		}
		for range 2 {
			logger.Error("something has happened")
			errs.flush(t.Context())
		}
		lines := strings.Split(file.String(), "\n")
		if len(lines) != 3 || !strings.Contains(lines[0], `"level":"ERROR"`) || !strings.Contains(lines[0], `"lines":1`) {
			t.Errorf("the log is %q", file.String())
		}
		counts, ok := logger.With("peer", "n2").WithGroup("g").Handler().(interface{ Dropped() uint64 })
		if !ok || counts.Dropped() != 1 {
			t.Errorf("the handler %T does not count the dropped line", logger.Handler())
		}
	})
}

func TestRetriesEndWithTheCommand(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const refusals = int(10 * flushTimeout / outputRetry)
		o := newOutput(&faultyFile{errors: slices.Repeat([]error{syscall.EAGAIN}, refusals)})
		cmd := new(cobra.Command)
		cmd.SetOut(o)
		cmd.Println("one")
		FlushOutputs(cmd)
		synctest.Wait()
		if o.writing() || o.Dropped() != 1 {
			t.Errorf("writing is %t, and %d lines are dropped; want false and 1", o.writing(), o.Dropped())
		}
	})
}
