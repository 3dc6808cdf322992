package cli

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"log/slog"
	"os/signal"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/grpclog"
)

const (
	// maxOutputBytes limits the bytes that wait to be written to one stream. It is enough
	// for several thousand lines, which is more than a node logs while the reader of its
	// output restarts.
	maxOutputBytes = 1 << 20
	// outputChunk limits the bytes of one write, which has whole lines. POSIX writes this
	// much to a pipe atomically, so that the lines of two writers do not mix.
	outputChunk = 4096
	// outputRetry is the pause before the next write if a stream returns EAGAIN. This
	// happens if another program has made the stream non-blocking.
	outputRetry = 20 * time.Millisecond
	// flushTimeout limits the time for the last lines before the process ends. A working
	// reader needs far less for a full queue.
	flushTimeout = time.Second
	// libraryWait limits the time that a library waits until its line is written.
	libraryWait = 100 * time.Millisecond
)

// output writes the lines of a server to standard output or standard error. Write only adds
// lines to a queue, so that it never blocks or fails. A goroutine writes them. Lines are
// dropped and counted if the queue is full or a write fails. When the stream accepts lines
// again, a notice says how many were dropped.
type output struct {
	to    io.Writer
	ended chan struct{} // closed when the command has ended, and nobody waits for its lines

	mu     sync.Mutex                // guards the fields below
	notice func(lines uint64) []byte // returns a line that says how many lines were dropped
	queue  []byte                    // whole lines
	busy   chan struct{}             // closed when the writing goroutine ends; nil if there is none
	// dropped counts all lines that were dropped. Two parts of it are not in a notice yet:
	// lost counts lines before those in queue, and skipped counts lines after them.
	dropped, lost, skipped uint64
	rest                   []byte // rest of a line that was written partly
}

// newOutput returns an output that writes to a stream.
func newOutput(to io.Writer) *output {
	return &output{to: to, ended: make(chan struct{}), notice: func(lines uint64) []byte {
		return fmt.Appendf(nil, "dynamo: warning: %d lines of output were dropped because writing failed or was too slow\n", lines)
	}}
}

// Write adds whole lines to the queue. It never fails.
func (o *output) Write(lines []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	// After the first skipped line, all lines are skipped until the queue is empty. So a
	// slow reader gets long parts of the log with few gaps.
	if o.skipped > 0 || len(o.queue)+len(lines) > maxOutputBytes {
		n := countLines(lines)
		o.skipped += n
		o.dropped += n
		return len(lines), nil
	}
	o.queue = append(o.queue, lines...)
	if o.busy == nil {
		o.busy = make(chan struct{})
		go o.drain(o.busy)
	}
	return len(lines), nil
}

// Dropped returns the number of lines that were dropped.
func (o *output) Dropped() uint64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.dropped
}

// setNotice sets the function that returns notices, so that they have the format of the
// other lines.
func (o *output) setNotice(notice func(lines uint64) []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.notice = notice
}

// writing reports whether lines are waiting to be written.
func (o *output) writing() bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.busy != nil
}

// flush waits until all lines are written or ctx ends.
func (o *output) flush(ctx context.Context) {
	o.mu.Lock()
	busy := o.busy
	o.mu.Unlock()
	if busy == nil {
		return
	}
	select {
	case <-busy:
	case <-ctx.Done():
	}
}

// drain writes lines until the queue is empty or a write fails.
func (o *output) drain(busy chan struct{}) {
	defer close(busy)
	for {
		chunk, reported := o.next()
		if chunk == nil {
			return
		}
		n, err := o.write(chunk)
		if !o.handleWrite(chunk, n, reported, err) {
			return
		}
	}
}

// next returns the bytes to write next: the rest of a line, a notice, or whole lines of the
// queue. reported is the number of lines in the notice. If there is nothing to write, next
// returns nil, and the goroutine must end.
func (o *output) next() (chunk []byte, reported uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.queue) == 0 {
		o.lost, o.skipped = o.lost+o.skipped, 0
	}
	switch {
	case len(o.rest) > 0:
		return o.rest, 0
	case o.lost > 0:
		return o.notice(o.lost), o.lost
	case len(o.queue) == 0:
		o.queue, o.busy = nil, nil
		return nil, 0
	}
	size := min(len(o.queue), outputChunk)
	if end := bytes.LastIndexByte(o.queue[:size], '\n'); end >= 0 {
		size = end + 1
	} else if end = bytes.IndexByte(o.queue, '\n'); end >= 0 { // one long line
		size = end + 1 // the first line is longer than outputChunk
	}
	chunk, o.queue = o.queue[:size:size], o.queue[size:]
	return chunk, 0
}

// write writes the chunk. It retries while the stream returns EAGAIN, until the command has ended.
func (o *output) write(chunk []byte) (written int, err error) {
	for {
		n, err := o.to.Write(chunk[written:])
		written += n
		if !errors.Is(err, syscall.EAGAIN) {
			return written, err
		}
		select {
		case <-time.After(outputRetry):
		case <-o.ended:
			return written, err
		}
	}
}

// handleWrite processes the result of a write and reports whether to continue. After an error it
// drops the whole queue, because the next write would fail as well.
func (o *output) handleWrite(chunk []byte, n int, reported uint64, err error) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	if n > 0 {
		o.lost -= reported // if the notice was written partly, its rest follows
	}
	if err == nil {
		o.rest = nil
		return true
	}
	left := chunk[n:]
	if n > 0 && chunk[n-1] != '\n' || len(o.rest) > 0 {
		end := bytes.IndexByte(left, '\n') + 1
		o.rest, left = left[:end:end], left[end:]
	}
	if reported == 0 {
		o.drop(left)
	}
	o.drop(o.queue)
	o.lost, o.skipped = o.lost+o.skipped, 0
	o.queue, o.busy = nil, nil
	return false
}

// drop counts lines that were dropped. The caller holds o.mu.
func (o *output) drop(lines []byte) {
	n := countLines(lines)
	o.lost += n
	o.dropped += n
}

// countLines returns the number of lines in b.
func countLines(b []byte) uint64 { return uint64(bytes.Count(b, []byte("\n"))) }

// countingHandler is a log handler whose output may drop lines. The metrics of a node read
// their number from the handler.
type countingHandler struct {
	slog.Handler
	out *output
}

// WithAttrs implements [slog.Handler].
func (h countingHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return countingHandler{h.Handler.WithAttrs(attrs), h.out}
}

// WithGroup implements [slog.Handler].
func (h countingHandler) WithGroup(name string) slog.Handler {
	return countingHandler{h.Handler.WithGroup(name), h.out}
}

// Dropped returns the number of log lines that were dropped.
func (h countingHandler) Dropped() uint64 { return h.out.Dropped() }

// libraryOutput is for libraries that write to standard error themselves. Some of them end
// the process after such a line (log.Fatal). So Write waits up to libraryWait until the
// line is written. It does not wait if earlier lines are still waiting, so that a blocked
// reader delays only one line.
type libraryOutput struct{ out *output }

// Write implements io.Writer.
func (l libraryOutput) Write(lines []byte) (int, error) {
	behind := l.out.writing()
	n, err := l.out.Write(lines)
	if behind {
		return n, err
	}
	ctx, cancel := context.WithTimeout(context.Background(), libraryWait)
	defer cancel()
	l.out.flush(ctx)
	return n, err
}

// QueueOutput makes a server print and log through outputs, so that the reader of standard
// output or standard error cannot block or stop the node. This includes libraries that
// write to standard error themselves.
func QueueOutput(cmd *cobra.Command) {
	signal.Ignore(syscall.SIGPIPE) // it would end the process after a write to a pipe without a reader
	cmd.SetOut(newOutput(cmd.OutOrStdout()))
	errs := newOutput(cmd.ErrOrStderr())
	cmd.SetErr(errs)
	log.SetOutput(libraryOutput{errs})
	grpclog.SetLoggerV2(grpclog.NewLoggerV2(io.Discard, io.Discard, libraryOutput{errs}))
}

// FlushOutputs waits until the outputs of a command are written, at most flushTimeout. Call it once, when the command has ended.
func FlushOutputs(cmd *cobra.Command) {
	ctx, cancel := context.WithTimeout(context.Background(), flushTimeout)
	defer cancel()
	for _, w := range []io.Writer{cmd.OutOrStdout(), cmd.ErrOrStderr()} {
		if o, ok := w.(*output); ok {
			o.flush(ctx)
			close(o.ended)
		}
	}
}
