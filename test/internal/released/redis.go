package released

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
)

// Redis lists the replies of a program to commands of Redis, and what it says about each of its commands. It also
// returns an error for each supported command that scripts/redis.txt lacks.
func Redis(ctx context.Context, program, folder string) (Features, error) {
	steps, err := redisSteps(anybody)
	if err != nil {
		return nil, err
	}
	n, addr, err := startForRedis(ctx, program, folder)
	if err != nil {
		return nil, err
	}
	defer n.Close()
	o := Features{}
	if err := o.redisReplies(ctx, steps, n.Addr, addr); err != nil {
		return nil, err
	}
	return o, errors.Join(o.redisCommands(ctx, n.Addr), redisGaps(ctx, steps, n.Addr))
}

// ordinaryDatabase0 gives a new cluster the Redis database 0 of release 0.9, as an upgraded cluster has it.
const ordinaryDatabase0 = "--redis-database-0=0"

// startForRedis starts a node that has an address for clients of Redis only.
func startForRedis(ctx context.Context, program, folder string) (n *procs.Node, addr string, err error) {
	for range 10 { // another program may take the address before the node does
		if addr, err = freeAddr(ctx); err != nil {
			return nil, "", err
		}
		n, err = StartAlone(ctx, program, folder, "--engine", "memory", "--redis-listen", addr, ordinaryDatabase0)
		if err == nil || !strings.Contains(err.Error(), addr+" is in use") {
			break
		}
	}
	return n, addr, err
}

// freeAddr returns an address on loopback that is free now. The program does not print the address of --redis-listen,
// so it cannot choose the port.
func freeAddr(ctx context.Context) (string, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", procs.AnyPort)
	if err != nil {
		return "", err
	}
	return l.Addr().String(), l.Close()
}

// redisSteps returns the steps of scripts/redis.txt for a state of the node.
func redisSteps(state string) ([]step, error) {
	all, err := readScript("redis.txt", anybody, withUsers)
	return slices.DeleteFunc(all, func(s step) bool { return s.state != state }), err
}

// redisReplies adds a line for each step, or one for each version of the protocol if their replies differ. RESP2 uses
// the main address of the node, and RESP3 the one that serves only clients of Redis.
func (o Features) redisReplies(ctx context.Context, steps []step, addr, redisAddr string) error {
	resp2, err := runRedis(ctx, addr, "2", nil, steps)
	if err != nil {
		return fmt.Errorf("over RESP2: %w", err)
	}
	resp3, err := runRedis(ctx, redisAddr, "3", nil, steps)
	if err != nil {
		return fmt.Errorf("over RESP3: %w", err)
	}
	for i, s := range steps {
		if slices.Equal(resp2[i], resp3[i]) {
			o.addReply(s.name, resp2[i])
		} else {
			o.addReply(s.name+" over RESP2", resp2[i])
			o.addReply(s.name+" over RESP3", resp3[i])
		}
	}
	text, err := sendText(ctx, redisAddr, "PING\r\nECHO \"two words\"\r\nQUIT\r\n")
	o.add("redis", fmt.Sprintf("--redis-listen: PING, ECHO and QUIT as lines of text: %q", text))
	return err
}

func (o Features) addReply(name string, reply []string) {
	for _, line := range reply {
		o.add("redis", name+": "+line)
	}
}

// sendText sends data to an address and returns all that comes back until the connection ends.
func sendText(ctx context.Context, addr, data string) (string, error) {
	c, err := dialRedis(ctx, addr)
	if err != nil {
		return "", err
	}
	defer c.Close()
	if _, err := io.WriteString(c, data); err != nil {
		return "", err
	}
	text, err := io.ReadAll(c.in)
	return string(text), err
}

// redisGaps returns an error for each command that is in no step, although ordinary or guarded keys support it.
func redisGaps(ctx context.Context, steps []step, addr string) error {
	var gaps []error
	for _, database := range []int{0, 2} {
		replies, err := inDatabase(ctx, addr, database, []string{"COMMAND", "LIST"})
		if err != nil {
			return err
		}
		for _, e := range replies[0].elements {
			name := strings.ToUpper(e.text)
			if !slices.ContainsFunc(steps, func(s step) bool { return s.hasCommand(name) }) {
				gaps = append(gaps, fmt.Errorf("scripts/redis.txt has no %s, which the program supports in database %d", name, database))
			}
		}
	}
	return errors.Join(gaps...)
}

// redisCommands adds the reply to COMMAND INFO for each command of database 0, and to the command without arguments if it
// needs some.
func (o Features) redisCommands(ctx context.Context, addr string) error {
	c, err := dialRedis(ctx, addr)
	if err != nil {
		return err
	}
	defer c.Close()
	list, err := c.do("COMMAND", "LIST")
	if err != nil {
		return err
	}
	for _, e := range list.elements {
		name := strings.ToUpper(e.text)
		info, err := c.do("COMMAND", "INFO", name)
		if err != nil {
			return err
		}
		if len(info.elements) != 1 || len(info.elements[0].elements) < 6 {
			return fmt.Errorf("the reply to COMMAND INFO %s is %s", name, info)
		}
		facts := info.elements[0].elements
		o.add("redis", fmt.Sprintf("COMMAND INFO %s: arity %s, flags %s, keys from %s to %s in steps of %s", name,
			facts[1].text, facts[2], facts[3].text, facts[4].text, facts[5].text))
		if arity := facts[1].text; arity != "1" && arity != "-1" {
			reply, err := c.do(name)
			if err != nil {
				return err
			}
			o.add("redis", name+" without arguments: "+reply.String())
		}
	}
	return nil
}

// hasCommand reports whether a step has a command.
func (s *step) hasCommand(name string) bool {
	return slices.ContainsFunc(strings.Split(s.text, " | "), func(command string) bool {
		first, _, _ := strings.Cut(command, " ")
		return strings.EqualFold(first, name)
	})
}

// runRedis executes steps over one version of the protocol. It returns the lines for each of them. known
// has the values of words in braces.
func runRedis(ctx context.Context, addr, protocol string, known map[string]string, steps []step) (lines [][]string, err error) {
	var c *redisConn
	defer func() { c.Close() }()
	for _, s := range steps {
		if s.first {
			c.Close()
			if c, err = dialRedis(ctx, addr); err != nil {
				return nil, err
			}
			if _, err := c.do("HELLO", protocol); err != nil {
				return nil, err
			}
		}
		var commands [][]string
		for command := range strings.SplitSeq(s.text, " | ") {
			commands = append(commands, wordsOf(command, known))
		}
		replies, err := c.send(commands...)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", s.name, err)
		}
		lines = append(lines, s.linesOf(replies))
	}
	return lines, nil
}

// linesOf returns what is recorded of the replies to a step.
func (s *step) linesOf(replies []redisReply) []string {
	if s.mark == '*' {
		return replies[0].fields()
	}
	var all []string
	for _, r := range replies {
		if s.mark == '~' {
			r = r.withoutValues()
		}
		all = append(all, r.String())
	}
	return []string{strings.Join(all, " | ")}
}
