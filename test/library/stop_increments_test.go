//go:build long || race

package library

import (
	"bufio"
	"fmt"
	"io"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// An orderly stop fails no write that must not be repeated, whichever interface and transport carry it. Each write counts once.
func TestVirtualStopFailsNoIncrement(t *testing.T) {
	long.Only(t)
	for _, setting := range []struct{ transport, conditions string }{
		{dynamo.TransportTCP, dynamo.RedisConditionsOff},
		{dynamo.TransportTCP, dynamo.RedisConditionsLocal},
		{dynamo.TransportGRPC, dynamo.RedisConditionsLocal},
		{dynamo.TransportHTTP, dynamo.RedisConditionsLocal},
	} {
		t.Run(setting.transport+"/"+setting.conditions, func(t *testing.T) {
			change := func(c *dynamo.Config) {
				c.Transport, c.RedisConditions = setting.transport, setting.conditions
				c.RedisDatabase0 = dynamo.RedisDatabase0Ordinary
				c.StopDelay = 10 * time.Millisecond
			}
			inLab(t, 5, 1, change, func(t *testing.T, l *lab) {
				outside := l.outsider()
				defer outside.Close()
				must(outside.Guarded("first").Put(t.Context(), nil))(t)
				counters := []counter{
					func(key string) (int64, error) { return outside.Counter(key).Add(t.Context(), 1) },
					func(key string) (int64, error) { return l.hosts[0].node.Counter(key).Add(t.Context(), 1) },
					l.redisCounter("INCR $"),
					l.redisCounter("MULTI", "EXPIRE $ 1000", "INCR $", "EXEC"),
					l.redisCounter("SELECT 1", "INCR $"),
				}
				if setting.conditions == dynamo.RedisConditionsLocal {
					counters = append(counters, l.redisCounter("EVAL return(redis.call('INCR',KEYS[1])) 1 $"))
				}
				l.countDuringStop(1, counters)
			})
		})
	}
}

// counter adds 1 to a key, and returns the sum.
type counter func(key string) (int64, error)

// countDuringStop stops machine i while each counter increments some keys without a pause.
func (l *lab) countDuringStop(i int, counters []counter) {
	const keys = 8 // for each counter
	var running sync.WaitGroup
	end := make(chan struct{})
	for n := range keys * len(counters) {
		running.Go(func() {
			key := fmt.Sprintf("counter-%d/key-%d", n/keys, n%keys)
			for want := int64(1); ; want++ {
				if got, err := counters[n/keys](key); err != nil || got != want {
					l.t.Errorf("increment %d of %s ends with %d, %v", want, key, got, err)
					return
				}
				select {
				case <-end:
					return
				default:
				}
			}
		})
	}
	l.pass(50 * time.Millisecond)
	if err := l.hosts[i].node.Stop(); err != nil { // unlike l.stop, this leaves the disk slow, so that forwarded writes are running
		l.t.Error(err)
	}
	l.hosts[i].node = nil
	l.pass(50 * time.Millisecond)
	close(end)
	running.Wait()
}

// redisCounter returns a counter that sends commands of Redis to the first node. $ stands for the key, and the last number in the
// replies is the sum.
func (l *lab) redisCounter(commands ...string) counter {
	return func(key string) (sum int64, err error) {
		conn, err := l.net.Dialer("outside")(l.t.Context(), "n1:7171")
		if err != nil {
			return 0, err
		}
		defer func() { _ = conn.Close() }()
		var text strings.Builder
		for _, c := range append(commands, "QUIT") {
			words := strings.Fields(strings.ReplaceAll(c, "$", key))
			fmt.Fprintf(&text, "*%d\r\n", len(words))
			for _, w := range words {
				fmt.Fprintf(&text, "$%d\r\n%s\r\n", len(w), w)
			}
		}
		if _, err := io.WriteString(conn, text.String()); err != nil {
			return 0, err
		}
		lines := bufio.NewScanner(conn)
		for lines.Scan() {
			if strings.HasPrefix(lines.Text(), "-") {
				return 0, fmt.Errorf("the node answers %s", lines.Text())
			}
			_, _ = fmt.Sscanf(lines.Text(), ":%d", &sum) // other lines leave it as it is
		}
		return sum, lines.Err()
	}
}
