package redis_test

import (
	"log/slog"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/host/testaccess"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/server/top"
	"github.com/dynamo-kv/dynamo/internal/testkit/testnode"
)

func TestSlowlog(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		n := testnode.StartAlone(t, func(c *dynamo.Config) { c.Users = usersFile(t) })
		from := top.NewSender(top.Client{Interface: top.Redis, Address: "10.0.0.7:4711", User: "bob", Name: "worker"})
		for _, key := range []string{"cart/1", "session/1"} {
			testaccess.Service(n).Parts().Top.KeepIfSlow(&top.Request{
				Sender: from, Operation: "SET", Target: top.Target{Name: []byte(key)}, Code: contract.CodeOK,
				Took: 12345 * time.Microsecond, Cause: clientop.CauseDisk,
			})
		}
		c := connect(t, n.Addr())
		c.play([]step{{"SLOWLOG LEN", "-NOAUTH …"}, {"AUTH ann " + secret, "+OK"}})
		got := regexp.MustCompile(`:\d{10}`).ReplaceAllString(c.do("SLOWLOG", "GET", "-1"), "TIME")
		const rest = ` "(waited for the disk of n1)"] "" "(hidden)"]`
		if want := `[[:1 TIME :12345 ["SET" "(hidden)"` + rest + ` [:0 TIME :12345 ["SET" "cart/1"` + rest + `]`; got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
		c.play([]step{
			{"SLOWLOG RESET", "-NOPERM …"},
			{"SLOWLOG LEN", ":2"},
			{"AUTH " + secret, "+OK"},
		})
		if got := c.do("SLOWLOG", "GET", "1"); !strings.Contains(got, "session/1") || strings.Contains(got, "cart/1") {
			t.Errorf("the latest entry is %s", got)
		}
		if got := c.do("SLOWLOG", "GET", "1"); !strings.Contains(got, `"10.0.0.7:4711" "worker"`) {
			t.Errorf("an admin does not see the client in %s", got)
		}
		c.play([]step{{"SLOWLOG RESET", "+OK"}, {"SLOWLOG GET", "[]"}})
	})
}

// linesTo is a log that sends its lines about requests to a channel.
type linesTo chan string

func (l linesTo) Write(line []byte) (int, error) {
	if strings.Contains(string(line), "request done") {
		l <- string(line)
	}
	return len(line), nil
}

func TestDebugLogNamesKeys(t *testing.T) {
	testnode.Run(t, func(t *testing.T) {
		lines := make(linesTo, 2)
		n := testnode.StartAlone(t, ordinaryKeys, func(c *dynamo.Config) {
			c.Logger = slog.New(slog.NewTextHandler(lines, &slog.HandlerOptions{Level: slog.LevelDebug}))
		})
		connect(t, n.Addr()).want("+OK", "SET", "busy", "private")
		wantInPage(t, n, "/v1/kv/busy", "private")
		for range cap(lines) {
			if line := <-lines; !strings.Contains(line, "key=busy") || strings.Contains(line, "private") {
				t.Error(line)
			}
		}
	})
}
