package monitor

import (
	"bufio"
	"bytes"
	"encoding/hex"
	"errors"
	"io"
	"regexp"
	"strconv"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

const (
	// maxLineBytes is enough for the largest value that a node can store, with each byte escaped. A longer line is unreadable.
	maxLineBytes = 80 << 20
	// maxHeadBytes limits the part of a line before the command.
	maxHeadBytes = 1 << 10
)

// Command is a command that Redis has executed.
type Command struct {
	Line     int // counts from 1
	Database kvstore.DatabaseNumber
	Client   string   // its address
	Args     [][]byte // with the name first
}

// FromScript reports whether a script has called the command. The script is the latest command before it of which that is false.
func (c *Command) FromScript() bool { return c.Client == "lua" }

// Unreadable describes the lines that are neither empty, nor the reply OK, nor a whole command.
type Unreadable struct {
	Lines int `json:"lines"`
	First int `json:"first_line"`
}

// Read calls add for each command of a text.
func Read(text *bufio.Reader, add func(*Command)) (bad Unreadable, err error) {
	head := regexp.MustCompile(`\d\.\d{6} \[(\d+) (.+?)\] (\\?")`)
	var line []byte
	for number := 1; err == nil; number++ {
		line, err = readLine(text, line[:0])
		if c := parse(head, bytes.TrimSpace(line)); c != nil {
			c.Line = number
			add(c)
		} else if rest := bytes.Trim(line, "\ufeff\" \r\n"); len(rest) > 0 && !bytes.HasSuffix(rest, []byte("OK")) {
			if bad.Lines++; bad.Lines == 1 {
				bad.First = number
			}
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return bad, err
}

// readLine appends the first maxLineBytes of a line to a buffer, and skips the rest.
func readLine(text *bufio.Reader, line []byte) ([]byte, error) {
	for {
		part, err := text.ReadSlice('\n')
		line = append(line, part[:min(len(part), maxLineBytes-len(line))]...)
		if !errors.Is(err, bufio.ErrBufferFull) {
			return line, err
		}
	}
}

// parse returns the command of a line, or nil.
func parse(head *regexp.Regexp, line []byte) *Command {
	at := head.FindSubmatchIndex(line[:min(len(line), maxHeadBytes)])
	if at == nil {
		return nil
	}
	database, err := strconv.ParseUint(string(line[at[2]:at[3]]), 10, 8)
	c := &Command{Database: kvstore.DatabaseNumber(database), Client: string(line[at[4]:at[5]])}
	rest := line[at[6]:]
	if rest[0] == '\\' { // the whole line is in quotes
		rest, _ = unquote(rest)
	}
	for len(rest) > 0 && rest[0] == '"' {
		var arg []byte
		if arg, rest = unquote(rest[1:]); arg == nil {
			return nil
		}
		c.Args, rest = append(c.Args, arg), bytes.TrimSpace(rest)
	}
	if err != nil || len(c.Args) == 0 || len(rest) > 0 {
		return nil
	}
	return c
}

// unquote decodes a text up to its closing quote. It returns nil if there is none.
func unquote(text []byte) (content, rest []byte) {
	content = []byte{}
	for {
		i := bytes.IndexAny(text, `"\`)
		if i < 0 {
			return nil, nil
		}
		content = append(content, text[:i]...)
		if text[i] == '"' {
			return content, text[i+1:]
		}
		b, length := unescape(text[i+1:])
		content, text = append(content, b), text[i+1+length:]
	}
}

// unescape returns the byte for what follows a backslash, and how long that is.
func unescape(text []byte) (b byte, length int) {
	if len(text) == 0 {
		return '\\', 0
	}
	if i := strings.IndexByte("nrtab", text[0]); i >= 0 {
		return "\n\r\t\a\b"[i], 1
	}
	var decoded [1]byte
	if text[0] == 'x' && len(text) > 2 {
		if _, err := hex.Decode(decoded[:], text[1:3]); err == nil {
			return decoded[0], 3
		}
	}
	return text[0], 1
}
