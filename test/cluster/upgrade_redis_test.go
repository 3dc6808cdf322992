//go:build upgrade

package cluster

import (
	"context"
	"errors"
	"fmt"
	"net"

	"github.com/dynamo-kv/dynamo/internal/testkit/audit"
)

// redisAPI is a client of Redis with one connection. When it breaks, the client connects to the node that
// pick returns.
type redisAPI struct {
	pick func() *process
	conn *redisConn // nil without a connection
}

func (o *redisAPI) change(c command) (audit.Outcome, error) {
	_, err := o.do(c...)
	answer, answered := errors.AsType[redisError](err)
	switch {
	case err == nil:
		return audit.Done, nil
	case !answered:
		return outcomeOf(err), err
	}
	if outcome, expected := answer.outcome(); expected {
		return outcome, err
	}
	return audit.Unknown, fmt.Errorf("%w: %w", errUnexpected, err)
}

func (o *redisAPI) read(typ keyType, key string) (content, error) {
	switch typ {
	case isSet:
		reply, err := o.do("SMEMBERS", key)
		return members(reply), err
	case isMap:
		reply, err := o.do("HGETALL", key)
		c := content{}
		for i := 0; i+1 < len(reply); i += 2 {
			c[reply[i]] = reply[i+1]
		}
		return c, err
	default:
		reply, err := o.do("GET", key)
		if err != nil || len(reply) == 0 {
			return nil, err
		}
		return content{"": reply[0]}, nil
	}
}

// do sends a command and returns its reply.
func (o *redisAPI) do(args ...string) (reply []string, err error) {
	if o.conn == nil {
		if err := o.connect(); err != nil {
			return nil, err
		}
	}
	defer func() {
		if err != nil && !isRedisError(err) {
			o.close()
		}
	}()
	return o.conn.do(2*apiTimeout, args...)
}

func (o *redisAPI) connect() error {
	ctx, cancel := context.WithTimeout(context.Background(), apiTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", o.pick().Addr)
	if err != nil {
		return err
	}
	o.conn = newRedisConn(conn)
	return nil
}

func (o *redisAPI) close() {
	if o.conn != nil {
		_ = o.conn.Close()
		o.conn = nil
	}
}
