package bench

import (
	"context"
	"fmt"
	"strconv"
	"strings"
)

// Redis is a database under test that accepts the commands of Redis. Many goroutines call it.
type Redis interface {
	// Command sends a command, whose arguments are of the types string, []byte and int, and must not keep them. The reply is
	// a string, an int64, nil or a []any of these. If the kind of an error is known, it is a *Failure.
	Command(ctx context.Context, args ...any) (reply any, err error)
}

// KindWrongReply is the kind of error of a command that has not done its work, such as a DEL of a missing key.
const KindWrongReply = "wrong_reply"

// SessionPrefix begins the keys of sessions.
const SessionPrefix = "bench:session:"

const (
	sessionTTL = 24 * 60 * 60 // seconds
	// rateWindow is the window of a rate limit, in seconds. It is short, so that windows end during a short run.
	rateWindow   = 10
	maxCartItems = 20
)

// Job is work that applications give to Redis. Jobs with the same prefix work on the same data.
type Job struct {
	Name       string
	Prefix     string // of its keys
	Keys       uint64 // the usual number
	ValueBytes int    // the usual size; 0 if the job only counts
	Op         Op

	create step // writes a new key
	run    step
}

// queuePrefix begins the keys of the job queue.
const queuePrefix = "bench:queue:"

// NeedsGuardedKeys reports whether ordinary keys lack the commands of the job.
func (j Job) NeedsGuardedKeys() bool { return j.Prefix == queuePrefix }

// Jobs returns all jobs, in an order in which they can run on one database: logout deletes the sessions that earlier jobs
// need, and the keys of rate-limit go on to expire after its run.
func Jobs() []Job {
	session := func(name string, op Op, run step) Job {
		return Job{name, SessionPrefix, 100_000, 1024, op, saveSession, run}
	}
	return []Job{
		{"set", "bench:value:", 10_000, 100, OpPut, setValue, setValue},
		session("get", OpGet, readSession),
		session("login", OpInsert, saveSession),
		session("visit", OpExpire, extendSession),
		session("save", OpPut, saveSession),
		session("logout", OpDelete, deleteSession),
		{"counter", "bench:counter:", 1, 0, OpIncrement, count, count},
		{"cart", "bench:cart:", 3000, 0, OpIncrement, createCart, addToCart},
		{"rate-limit", "bench:limit:", 8000, 0, OpIncrement, createLimit, limitRate},
		{"queue", queuePrefix, 10, 200, OpPut, enqueue, passThroughQueue},
	}
}

// ParseJob returns the job with this name.
func ParseJob(name string) (Job, error) {
	var names []string
	for _, j := range Jobs() {
		if j.Name == name {
			return j, nil
		}
		names = append(names, j.Name)
	}
	return Job{}, fmt.Errorf("job is %q; %s are allowed", name, strings.Join(names, ", "))
}

// Options returns the options for the job with its usual data. The caller adds Callers, Timeout and Seed.
func (j Job) Options() Options {
	w := only(j.Name, j.Op)
	return Options{Workload: w, Distribution: w.Distribution, Prefix: j.Prefix, Keys: j.Keys, ValueBytes: j.ValueBytes, JSON: true}
}

// NewJob returns a load that runs a job on db. o must have the workload of j.Options.
func NewJob(db Redis, j Job, o Options) *Load {
	return newLoad(o, func(ctx context.Context, c *caller, op Op, i uint64) error {
		call := &jobCall{db, c, i, keyName(c.opts.Prefix, i)}
		switch op {
		case opClean:
			_, err := db.Command(ctx, "DEL", call.key)
			return err
		case j.Op:
			return j.run(ctx, call)
		default:
			return j.create(ctx, call)
		}
	})
}

// step sends the commands of one operation, and checks their replies.
type step func(context.Context, *jobCall) error

// jobCall is one operation of a job.
type jobCall struct {
	db     Redis
	caller *caller
	number uint64 // of the key
	key    string
}

func setValue(ctx context.Context, c *jobCall) error {
	return c.expect(ctx, "OK", "SET", c.key, c.caller.value())
}

func saveSession(ctx context.Context, c *jobCall) error {
	return c.expect(ctx, "OK", "SET", c.key, c.caller.value(), "EX", sessionTTL)
}

func readSession(ctx context.Context, c *jobCall) error {
	reply, err := c.db.Command(ctx, "GET", c.key)
	if text, ok := reply.(string); err == nil && (!ok || len(text) != c.caller.opts.ValueBytes) {
		return c.wrongReply("GET", reply, fmt.Sprint(c.caller.opts.ValueBytes, " bytes"))
	}
	return err
}

func extendSession(ctx context.Context, c *jobCall) error {
	return c.expect(ctx, int64(1), "EXPIRE", c.key, sessionTTL)
}

func deleteSession(ctx context.Context, c *jobCall) error {
	return c.expect(ctx, int64(1), "DEL", c.key)
}

func count(ctx context.Context, c *jobCall) error {
	_, err := c.increment(ctx, 1, "INCR", c.key)
	return err
}

// cartItems returns the number of fields of the cart. It stays the same, so that the cost does not grow during a run.
func (c *jobCall) cartItems() int { return 1 + int(c.number%maxCartItems) }

// cartField returns the name of a field of the cart.
func (c *jobCall) cartField(item int) string {
	return "sku-" + strconv.Itoa(100_000+int(c.number%40_000)*maxCartItems+item)
}

func createCart(ctx context.Context, c *jobCall) error {
	for item := range c.cartItems() {
		if _, err := c.increment(ctx, 1, "HINCRBY", c.key, c.cartField(item), 1); err != nil {
			return err
		}
	}
	return nil
}

func addToCart(ctx context.Context, c *jobCall) error {
	_, err := c.increment(ctx, 2, "HINCRBY", c.key, c.cartField(c.caller.random.IntN(c.cartItems())), 1)
	return err
}

// createLimit shortens the first window of a key, so that equally many windows end in each second.
func createLimit(ctx context.Context, c *jobCall) error {
	if err := count(ctx, c); err != nil {
		return err
	}
	_, err := c.db.Command(ctx, "EXPIRE", c.key, 1+int(c.number%rateWindow)) // the key of an earlier run may just have expired
	return err
}

func limitRate(ctx context.Context, c *jobCall) error {
	n, err := c.increment(ctx, 1, "INCR", c.key)
	if err != nil || n > 1 {
		return err
	}
	return c.expect(ctx, int64(1), "EXPIRE", c.key, rateWindow)
}

func enqueue(ctx context.Context, c *jobCall) error {
	_, err := c.increment(ctx, 1, "LPUSH", c.key, c.caller.value())
	return err
}

// passThroughQueue adds a job and takes one, so the queue does not grow during a run.
func passThroughQueue(ctx context.Context, c *jobCall) error {
	if err := enqueue(ctx, c); err != nil {
		return err
	}
	reply, err := c.db.Command(ctx, "BRPOP", c.key, 1)
	if popped, _ := reply.([]any); err == nil && len(popped) != 2 {
		return c.wrongReply("BRPOP", reply, "a job")
	}
	return err
}

// expect sends a command that must have this reply.
func (c *jobCall) expect(ctx context.Context, want any, args ...any) error {
	reply, err := c.db.Command(ctx, args...)
	if err == nil && reply != want {
		return c.wrongReply(args[0], reply, want)
	}
	return err
}

// increment sends a command whose reply must be a number from least on.
func (c *jobCall) increment(ctx context.Context, least int64, args ...any) (int64, error) {
	reply, err := c.db.Command(ctx, args...)
	n, _ := reply.(int64)
	if err == nil && n < least {
		return 0, c.wrongReply(args[0], reply, fmt.Sprint("at least ", least))
	}
	return n, err
}

func (c *jobCall) wrongReply(command, reply, want any) error {
	return &Failure{KindWrongReply, fmt.Errorf("%s %s returned %.40s instead of %v", command, c.key, fmt.Sprint(reply), want)}
}
