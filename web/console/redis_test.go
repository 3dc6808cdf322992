package main

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
)

// redisConn is a connection of a Redis client. It closes with the test.
type redisConn struct {
	cluster *cluster
	conn    net.Conn
	replies *bufio.Reader
}

// dialRedis connects to the node with an index, and selects a Redis database.
func (c *cluster) dialRedis(node, database int) *redisConn {
	c.t.Helper()
	conn, err := new(net.Dialer).DialContext(c.t.Context(), "tcp", c.nodes[node].Addr())
	must(c.t, err)
	c.t.Cleanup(func() { _ = conn.Close() })
	r := &redisConn{cluster: c, conn: conn, replies: bufio.NewReader(conn)}
	r.do("SELECT", strconv.Itoa(database))
	return r
}

// sendRedis sends commands for ordinary keys over one connection to the node with an index. They may fail.
func (c *cluster) sendRedis(node int, commands ...string) {
	c.t.Helper()
	r := c.dialRedis(node, 100)
	for _, command := range commands {
		_, _ = r.try(strings.Fields(command))
	}
}

// do sends a command that must succeed, and returns the strings and numbers in its reply.
func (r *redisConn) do(words ...string) []string {
	r.cluster.t.Helper()
	items, err := r.try(words)
	must(r.cluster.t, err)
	return items
}

func (r *redisConn) try(words []string) ([]string, error) {
	request := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		request = fmt.Appendf(request, "$%d\r\n%s\r\n", len(word), word)
	}
	_, err := r.conn.Write(request)
	must(r.cluster.t, err)
	return r.read()
}

func (r *redisConn) read() (items []string, err error) {
	line, err := r.replies.ReadString('\n')
	must(r.cluster.t, err)
	text := strings.TrimSpace(line[1:])
	length, _ := strconv.Atoi(text) // only arrays and strings have one
	switch {
	case line[0] == '-':
		return nil, fmt.Errorf("the reply is %s", text)
	case line[0] == '*':
		for range length {
			item, err := r.read()
			must(r.cluster.t, err)
			items = append(items, item...)
		}
		return items, nil
	case line[0] == '$' && length < 0:
		return nil, nil
	case line[0] == '$':
		data := make([]byte, length+len("\r\n"))
		_, err = io.ReadFull(r.replies, data)
		return []string{string(data[:length])}, err
	}
	return []string{text}, nil
}
