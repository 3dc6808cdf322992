package redis

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strconv"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/syntax"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// protocolError is a fault after which the next command cannot be found. The connection ends.
type protocolError string

// Error returns the text after "Protocol error: ".
func (e protocolError) Error() string { return string(e) }

// skippedError is the error line for a command that was too large. The next one can be read.
type skippedError string

// Error returns the line.
func (e skippedError) Error() string { return string(e) }

// errNoMemory means that other large commands have the memory.
const errNoMemory = skippedError("TRYAGAIN the node has no memory for another large command; nothing was written, so retry with exponential backoff")

// errCrossProtocol means that a web page has made a browser send HTTP to the address for Redis clients.
var errCrossProtocol = errors.New("the client speaks HTTP")

const (
	minBuffer = 4 << 10
	// sharedBuffer is the size of the buffers of connections that rest without one. It limits what a poller reads from a
	// connection before it reads the next one.
	sharedBuffer = 16 << 10
	// maxLine is the longest line with a number.
	maxLine = 32
	// maxBuffer has space for the largest command, and for the line of an argument that would exceed it.
	maxBuffer = maxCommandBytes + 2*maxLine
	// argBytes is the memory of an argument in reader.places and reader.args.
	argBytes = 40
)

// reader reads commands. It has a buffer of its own that grows only as data arrives, so that a client cannot make it
// large with a false length.
type reader struct {
	from     io.Reader
	before   func()        // is called before the reader waits for data
	memory   *rules.Memory // for large commands
	maxValue int           // largest argument, in bytes
	stranger bool          // the client has not said who it is

	held       int64 // bytes of memory
	buf        []byte
	begin, end int      // the range of buf with data that was not returned yet
	places     [][2]int // of the arguments, relative to begin
	args       [][]byte
	skipped    string // the name of the latest command that was skipped, in lower case; empty if it was not read
}

// buffers has the buffers that resting connections have released.
type buffers struct{ pool sync.Pool }

func (b *buffers) get() []byte {
	if buf, ok := b.pool.Get().(*[sharedBuffer]byte); ok {
		return buf[:]
	}
	return make([]byte, sharedBuffer)
}

func (b *buffers) put(buf []byte) {
	if len(buf) == sharedBuffer {
		b.pool.Put((*[sharedBuffer]byte)(buf))
	}
}

// isEmpty reports whether next has returned all data that was read.
func (r *reader) isEmpty() bool { return r.begin == r.end }

// release returns the buffer, and keeps nothing that refers to it. It drops data that next has not returned.
func (r *reader) release() []byte {
	buf := r.buf
	r.buf, r.begin, r.end = nil, 0, 0
	clear(r.args)
	r.trim()
	return buf
}

// fillOnce gives a buffer to a reader that has released its own, and reads into it.
func (r *reader) fillOnce(buf []byte, read func([]byte) (int, error)) (err error) {
	r.buf = buf
	r.end, err = read(buf)
	return err
}

// trim releases the memory that the arguments of a large command have needed.
func (r *reader) trim() {
	if cap(r.places) > keepArgs {
		r.places, r.args = nil, nil
	}
	r.hold(len(r.buf), cap(r.places))
}

// hold reserves or releases memory, so that the reader has that for a buffer and a number of arguments. It returns false if
// there is not enough. Small commands need none.
func (r *reader) hold(bufBytes, args int) bool {
	need := int64(max(0, bufBytes-rules.SmallBytes) + max(0, args-keepArgs)*argBytes)
	switch {
	case need < r.held:
		r.memory.Release(r.held - need)
	case need > r.held && !r.memory.Grow(r.held, r.held, need-r.held):
		return false
	}
	r.held = need
	return true
}

// next returns the arguments of the next command, and none for an empty one. They are valid until the next call.
func (r *reader) next() ([][]byte, error) {
	r.trim()
	first, err := r.peek(0, 1)
	if err != nil {
		return nil, err
	}
	if first[0] != '*' {
		return r.nextInline()
	}
	count, at, err := r.number(0, "multibulk")
	if err != nil {
		return nil, err
	}
	switch {
	case count > maxSkippedArgs:
		return nil, protocolError("invalid multibulk length")
	case r.stranger && count > maxStrangerArgs:
		return nil, protocolError("unauthenticated multibulk length")
	}
	return r.arguments(max(0, count), at)
}

// arguments reads the arguments of a command, which begin at an offset.
func (r *reader) arguments(count, at int) ([][]byte, error) {
	r.places = r.places[:0]
	if count > maxArgs {
		return nil, r.skip(count, at, skippedError(fmt.Sprintf("ERR the command has %d arguments; at most %d are allowed, so send several commands", count, maxArgs)))
	}
	for i := range count {
		next, err := r.argument(at)
		if err != nil {
			if why, ok := errors.AsType[skippedError](err); ok {
				err = r.skip(count-i, at, why)
			}
			return nil, err
		}
		at = next
	}
	return r.take(at), nil
}

// isAtMessage reports whether the next argument is the message of PUBLISH. That is not stored, and has a limit of its own.
func (r *reader) isAtMessage() bool {
	if len(r.places) != 2 {
		return false
	}
	name := r.places[0]
	return syntax.Is(r.buf[r.begin+name[0]:r.begin+name[1]], "publish")
}

// argument adds the argument at an offset to places, and returns the offset of the next one.
func (r *reader) argument(at int) (next int, err error) {
	size, begin, err := r.length(at)
	switch {
	case err != nil:
		return 0, err
	case size > r.maxValue && !r.isAtMessage():
		return 0, skippedError(fmt.Sprintf("ERR an argument has %d bytes; at most %d are allowed (MaxValueBytes)", size, r.maxValue))
	case begin+size > maxCommandBytes:
		return 0, skippedError(fmt.Sprintf("ERR the command has more than %d bytes; send several commands", maxCommandBytes))
	}
	whole, err := r.peek(begin, size+2)
	if err != nil {
		return 0, err
	}
	if whole[size] != '\r' || whole[size+1] != '\n' {
		return 0, protocolError("a bulk string is longer than its length")
	}
	if n := len(r.places); n == cap(r.places) {
		more := max(4, 2*n)
		if !r.hold(len(r.buf), more) {
			return 0, errNoMemory
		}
		r.places = append(make([][2]int, 0, more), r.places...)
	}
	r.places = append(r.places, [2]int{begin, begin + size})
	return begin + size + 2, nil
}

// length reads the line before the argument at an offset. It returns the size of the argument, and the offset of its data.
func (r *reader) length(at int) (size, begin int, err error) {
	b, err := r.peek(at, 1)
	if err != nil {
		return 0, 0, err
	}
	if b[0] != '$' {
		return 0, 0, protocolError("expected '$', got " + quote(b))
	}
	switch size, begin, err = r.number(at, "bulk"); {
	case err != nil:
	case size < 0 || size > maxSkippedBytes:
		err = protocolError("invalid bulk length")
	case r.stranger && size > maxStrangerBytes:
		err = protocolError("unauthenticated bulk length")
	}
	return size, begin, err
}

// take returns the arguments in places, and continues after size bytes.
func (r *reader) take(size int) [][]byte {
	clear(r.args)
	r.args = r.args[:0]
	for _, p := range r.places {
		r.args = append(r.args, r.buf[r.begin+p[0]:r.begin+p[1]:r.begin+p[1]])
	}
	r.begin += size
	return r.args
}

// skip continues after some arguments that begin at an offset, and forgets what is before them. It returns why, or the error
// of the connection.
func (r *reader) skip(count, at int, why skippedError) error {
	r.skipped = ""
	if len(r.places) > 0 {
		name := r.places[0]
		r.skipped = lowerName(r.buf[r.begin+name[0] : r.begin+name[1]])
	}
	r.begin += at
	r.trim()
	for range count {
		size, begin, err := r.length(0)
		if err != nil {
			return err
		}
		for left := begin + size + 2; left > 0; {
			if _, err := r.peek(0, 1); err != nil {
				return err
			}
			n := min(left, r.end-r.begin)
			r.begin += n
			left -= n
		}
	}
	return why
}

// number reads the number in the line at an offset, after its first byte. It returns the offset of the next line.
func (r *reader) number(at int, what string) (n, next int, err error) {
	for size := 4; ; {
		if _, err := r.peek(at, size); err != nil {
			return 0, 0, err
		}
		b := r.buf[r.begin+at : r.end]
		end := bytes.IndexByte(b[:min(len(b), maxLine)], '\n')
		switch {
		case end > 0 && b[end-1] == '\r':
			if n, ok := parseLength(b[1 : end-1]); ok {
				return n, at + end + 1, nil
			}
			fallthrough
		case end >= 0 || len(b) >= maxLine:
			return 0, 0, protocolError("invalid " + what + " length")
		}
		size = len(b) + 1
	}
}

// parseLength parses a length without allocating.
func parseLength(b []byte) (n int, ok bool) {
	if len(b) == 2 && b[0] == '-' && b[1] == '1' {
		return -1, true
	}
	if len(b) == 0 || len(b) > 10 {
		return 0, false
	}
	for _, c := range b {
		if c < '0' || c > '9' {
			return 0, false
		}
		n = 10*n + int(c-'0')
	}
	return n, true
}

// peek waits for size bytes at an offset, and returns them. The memory is valid until the next call.
func (r *reader) peek(at, size int) ([]byte, error) {
	for r.end-r.begin < at+size {
		if err := r.fill(at + size); err != nil {
			return nil, err
		}
	}
	return r.buf[r.begin+at : r.begin+at+size], nil
}

// fill reads more data. need is the number of bytes that the caller waits for.
func (r *reader) fill(need int) error {
	if r.begin == r.end {
		r.begin, r.end = 0, 0
		if len(r.buf) > keepBytes {
			r.release() // it was needed for a large command
		}
	}
	if r.end == len(r.buf) && !r.reserve(need) {
		return errNoMemory
	}
	if r.before != nil {
		r.before()
	}
	n, err := r.from.Read(r.buf[r.end:])
	r.end += n
	if n > 0 {
		return nil
	}
	if errors.Is(err, io.EOF) && r.end > r.begin {
		return io.ErrUnexpectedEOF
	}
	if err == nil {
		return io.ErrNoProgress
	}
	return err
}

// reserve ensures that the buffer has free space. It returns false if one command fills it, and there is no memory for more.
func (r *reader) reserve(need int) bool {
	buf, size := r.buf, len(r.buf)
	switch {
	case size == 0:
		size = minBuffer
	case r.begin > size/2: // the data moves to the front
	case size < keepBytes:
		size *= 2
	default:
		size = min(max(2*size, min(8*size, need)), maxBuffer)
	}
	if size > len(buf) && r.hold(size, cap(r.places)) {
		buf = make([]byte, size)
		clear(r.args) // they would keep the old one
	}
	r.end = copy(buf, r.buf[r.begin:r.end])
	r.buf, r.begin = buf, 0
	return r.end < len(buf)
}

// nextInline returns the words of a line. Quotes work as in Redis.
func (r *reader) nextInline() ([][]byte, error) {
	size := 1
	for {
		if _, err := r.peek(0, size); err != nil {
			return nil, err
		}
		line := r.buf[r.begin:r.end]
		if end := bytes.IndexByte(line[:min(len(line), maxInlineBytes)], '\n'); end >= 0 {
			words, ok := splitWords(bytes.TrimSuffix(line[:end], []byte("\r")))
			r.begin += end + 1
			if !ok {
				return nil, protocolError("unbalanced quotes in request")
			}
			if len(words) > 0 && (bytes.EqualFold(words[0], []byte("post")) || bytes.EqualFold(words[0], []byte("host:"))) {
				return nil, errCrossProtocol
			}
			return words, nil
		}
		if len(line) >= maxInlineBytes {
			return nil, protocolError("too big inline request")
		}
		size = len(line) + 1
	}
}

// splitWords splits a line at spaces. A word in double quotes may have the escapes of Redis, and one in single quotes
// the escape \'. ok is false if a quote does not end, or text follows it.
func splitWords(line []byte) (words [][]byte, ok bool) {
	for {
		line = bytes.TrimLeft(line, " \t\r\v\f\x00")
		if len(line) == 0 {
			return words, true
		}
		word := []byte{}
		for len(line) > 0 && !isSpace(line[0]) {
			if line[0] != '"' && line[0] != '\'' {
				word, line = append(word, line[0]), line[1:]
				continue
			}
			quoted, rest, closed := unquote(line)
			if !closed || len(rest) > 0 && !isSpace(rest[0]) {
				return nil, false
			}
			word, line = append(word, quoted...), rest
		}
		words = append(words, word)
	}
}

func isSpace(c byte) bool { return c == ' ' || c >= '\t' && c <= '\r' || c == 0 }

// unquote returns the text in the quotes with which a line begins, and what follows them.
func unquote(line []byte) (text, rest []byte, closed bool) {
	mark := line[0]
	for i := 1; i < len(line); i++ {
		c := line[i]
		switch {
		case c == mark:
			return text, line[i+1:], true
		case c == '\\' && i+1 < len(line) && (mark == '"' || line[i+1] == '\''):
			i++
			if c = line[i]; mark == '"' {
				if c == 'x' && i+2 < len(line) {
					if n, err := strconv.ParseUint(string(line[i+1:i+3]), 16, 8); err == nil {
						c, i = byte(n), i+2
					}
				} else if at := bytes.IndexByte([]byte("nrtba"), c); at >= 0 {
					c = "\n\r\t\b\a"[at]
				}
			}
		}
		text = append(text, c)
	}
	return nil, nil, false
}
