package released

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"strings"
	"time"
)

// redisConn is a connection of a client of Redis.
type redisConn struct {
	net.Conn
	in *bufio.Reader
}

func dialRedis(ctx context.Context, addr string) (*redisConn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", addr)
	if err != nil {
		return nil, err
	}
	return &redisConn{conn, bufio.NewReader(conn)}, conn.SetDeadline(time.Now().Add(patience))
}

// Close closes the connection, if there is one. Its errors are of no interest, since all replies were read.
func (c *redisConn) Close() {
	if c != nil {
		_ = c.Conn.Close()
	}
}

// do sends a command and returns its reply.
func (c *redisConn) do(args ...string) (redisReply, error) {
	if _, err := io.WriteString(c, encodeCommand(args)); err != nil {
		return redisReply{}, err
	}
	return c.read()
}

// endOfReplies is an unknown command. Its error shows that all replies to earlier commands have come. Other commands
// need a user.
const endOfReplies = "endofreplies"

// send sends commands at once and returns their replies, of which there may be fewer than commands. If the node closes
// the connection, the last one says so.
func (c *redisConn) send(commands ...[]string) (replies []redisReply, err error) {
	var all strings.Builder
	for _, args := range commands {
		all.WriteString(encodeCommand(args))
	}
	all.WriteString(encodeCommand([]string{endOfReplies}))
	if _, err := io.WriteString(c, all.String()); err != nil {
		return nil, err
	}
	for {
		r, err := c.read()
		if errors.Is(err, io.EOF) {
			return append(replies, redisReply{kind: '+', text: "and the connection ends"}), nil
		}
		if err != nil || strings.Contains(r.text, "'"+endOfReplies+"'") {
			return replies, err
		}
		replies = append(replies, r)
	}
}

func encodeCommand(args []string) string {
	var b strings.Builder
	fmt.Fprintf(&b, "*%d\r\n", len(args))
	for _, arg := range args {
		fmt.Fprintf(&b, "$%d\r\n%s\r\n", len(arg), arg)
	}
	return b.String()
}

// redisReply is a reply in RESP2 or RESP3.
type redisReply struct {
	kind     byte // first byte of the reply, or '_' for each kind of null
	text     string
	elements []redisReply // of an array '*', a set '~', a push '>', or a map '%' in which values follow their keys
}

func (c *redisConn) read() (r redisReply, err error) {
	line, err := c.in.ReadString('\n')
	if err != nil {
		return r, err
	}
	r.kind, r.text = line[0], strings.TrimSuffix(line[1:], "\r\n")
	if strings.IndexByte("+-:,_", r.kind) >= 0 {
		return r, nil
	}
	n, err := strconv.Atoi(r.text)
	if err != nil {
		return r, fmt.Errorf("unexpected reply %q", line)
	}
	if n < 0 {
		return redisReply{kind: '_'}, nil
	}
	switch r.text = ""; r.kind {
	case '$', '=':
		data := make([]byte, n+len("\r\n"))
		_, err := io.ReadFull(c.in, data)
		r.text = string(data[:n])
		return r, err
	case '%':
		n *= 2
	case '*', '~', '>':
	default:
		return r, fmt.Errorf("unexpected reply %q", line)
	}
	for range n {
		element, err := c.read()
		if err != nil {
			return r, err
		}
		r.elements = append(r.elements, element)
	}
	return r, nil
}

// String returns the reply as +OK, -ERR …, :1, a fraction ,1.5, "text", =text for people, nil, [array], {map} or ~[set].
func (r redisReply) String() string {
	switch r.kind {
	case '$':
		return strconv.Quote(r.text)
	case '=':
		return "=" + strconv.Quote(r.text)
	case '_':
		return "nil"
	case '*', '~', '%', '>':
		var all []string
		for _, e := range r.elements {
			all = append(all, e.String())
		}
		return fmt.Sprintf(map[byte]string{'*': "[%s]", '~': "~[%s]", '%': "{%s}", '>': ">[%s]"}[r.kind], strings.Join(all, " "))
	default:
		return string(r.kind) + r.text
	}
}

// withoutValues returns the reply with … for each text and number.
func (r redisReply) withoutValues() redisReply {
	if r.text != "" {
		r.text = "…"
	}
	var all []redisReply
	for _, e := range r.elements {
		all = append(all, e.withoutValues())
	}
	r.elements = all
	return r
}

// redisField matches a field in the text of INFO or CLIENT LIST.
var redisField = regexp.MustCompile(`(?m)^([a-z_]+):(.*?)\r?$|([a-z-]+)=(\S*)`)

// fields returns a line for each field of a map, or of a text with fields. Values that are no words vary.
func (r redisReply) fields() (lines []string) {
	text := r.text
	if r.kind == '=' {
		text = strings.TrimPrefix(text, "txt:")
	}
	word := regexp.MustCompile(`^[a-z]+$`)
	add := func(name, value string) {
		if !word.MatchString(value) {
			value = "…"
		}
		lines = append(lines, name+" is "+value)
	}
	for i := 0; i+1 < len(r.elements); i += 2 {
		add(r.elements[i].text, r.elements[i+1].text)
	}
	for _, f := range redisField.FindAllStringSubmatch(text, -1) {
		add(f[1]+f[3], f[2]+f[4])
	}
	return lines
}
