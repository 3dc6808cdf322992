//go:build long

package interfaces

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/version"
	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// stepLimit is the time for a step. It is below the default timeouts, so a step fails if its timeout is ignored.
const stepLimit = 25 * time.Second

// witnesses says which interface prepares and checks the cases of another one. If it cannot, HTTP or the node does.
var witnesses = map[string]string{"node": "http", "client": "grpc", "http": "client", "grpc": "node", "cli": "grpc"}

// run is one case for one interface. It has keys of its own.
type run struct {
	drivers   map[string]driver
	tested    string
	dropped   string // an option that the tested interface does not get; usually empty
	prefix    string // of all its keys
	variables map[string]string
	versions  map[string][]uint64 // that have appeared, by database and key
}

// runCase runs a case through an interface. A gap is an error unless the list has it, and so is one that does not exist.
func (c *cluster) runCase(ctx context.Context, s *scenario, name, dropped string) error {
	prefix, err := c.newPrefix(ctx)
	if err != nil {
		return err
	}
	r := &run{drivers: c.drivers, tested: name, dropped: dropped, prefix: prefix, variables: map[string]string{}, versions: map[string][]uint64{}}
	_, gap := exceptionFor(name, s.gaps)
	for _, step := range s.steps {
		if step.repeated {
			err = eventually.Within(ctx, stepLimit, eventually.Pause, func() error { return r.step(ctx, step) })
		} else {
			err = r.step(ctx, step)
		}
		switch impossible := step.tested && errors.Is(err, errNoWay); {
		case impossible && gap:
			return nil
		case impossible && strings.HasPrefix(step.want, "invalid_request"): // nobody can make this mistake
		case err != nil:
			return fmt.Errorf("%s:%d: %s: %w", listFile, step.line, step.request, err)
		}
	}
	if gap {
		return fmt.Errorf("%s:%d: the case works, but the list has a gap", listFile, s.line)
	}
	return nil
}

// checkNeeded returns an error if the first case of an option passes through an interface that ignores the option.
func (c *cluster) checkNeeded(ctx context.Context, option *row) error {
	ctx, cancel := cancelAfter(ctx, 2*time.Second) // a case that needs its timeout fails by this
	defer cancel()
	s := option.cases[0]
	name := interfaces[slices.IndexFunc(interfaces, func(name string) bool {
		_, gap := exceptionFor(name, s.gaps)
		return !gap
	})]
	dropped, _, _ := strings.Cut(option.name, "=")
	if c.runCase(ctx, s, name, dropped) == nil {
		return fmt.Errorf("%s:%d: the case also passes if %s ignores --%s", listFile, s.line, name, dropped)
	}
	return nil
}

func (r *run) step(ctx context.Context, s *step) error {
	q, err := r.request(s.request)
	if err != nil {
		return err
	}
	if q.op == "ahead" {
		r.variables[s.variable], err = ahead(q.key, q.options["context"])
		return err
	}
	name, answers, err := r.send(ctx, q, s.tested)
	want := s.want
	if e, differs := exceptionFor(name, s.differences); differs {
		want = e.want
	}
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	var last answer
	if len(answers) > 0 {
		last = answers[len(answers)-1]
	}
	r.variables[s.variable] = last.token
	got := r.describeAll(q, answers)
	if name == "cli" {
		want = withExitCodes(want)
	}
	if want == "" && last.code == "" || slices.Contains(strings.Split(want, " or "), got) {
		return nil
	}
	return fmt.Errorf("%s answers\n\t%s\nwant\n\t%s\n%s", name, got, cmp.Or(want, "a success"), last.message)
}

// send sends a request through the interface under test, or through another one, and returns which.
func (r *run) send(ctx context.Context, q *request, tested bool) (name string, answers []answer, err error) {
	ctx, cancel := cancelAfter(ctx, stepLimit)
	defer cancel()
	if tested {
		q = new(*q)
		q.options = maps.Clone(q.options)
		delete(q.options, r.dropped)
	}
	for _, name = range []string{r.tested, witnesses[r.tested], "http", "node", "grpc"} {
		if (name == r.tested) != tested {
			continue
		}
		if answers, err = r.drivers[name].do(ctx, q); tested || !errors.Is(err, errNoWay) {
			break
		}
	}
	return name, answers, cmp.Or(context.Cause(ctx), err)
}

// cancelAfter is context.WithTimeout without a deadline, which interfaces would use as the timeout of a request.
func cancelAfter(ctx context.Context, d time.Duration) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(d, func() { cancel(fmt.Errorf("no answer within %v", d)) })
	return ctx, func() {
		timer.Stop()
		cancel(nil)
	}
}

// request returns a request with the keys and the variables of this run.
func (r *run) request(text string) (*request, error) {
	q, err := parseRequest(text)
	if err != nil {
		return nil, err
	}
	if q.key != "" || q.listsNames() {
		q.key = r.prefix + q.key
	}
	for i := range q.args {
		if strings.HasPrefix(q.op, "many ") && (q.op != "many put" || i%2 == 1) {
			q.args[i] = r.prefix + q.args[i]
		}
	}
	for name, value := range q.options {
		switch {
		case value[0] == '$':
			if q.options[name] = r.variables[value]; !q.has(name) {
				return nil, fmt.Errorf("%s is empty", value)
			}
		case name == "idempotency-key":
			q.options[name] = r.prefix + value
		case name == "if-version":
			q.options[name] = fmt.Sprint(r.versionsOf(q, q.key)[number(value[1:])])
		}
	}
	return q, nil
}

// ahead returns a context that covers a write that no node has.
func ahead(key, token string) (string, error) {
	c, err := version.ParseContext(token)
	if err != nil {
		return "", err
	}
	dot := slices.Concat(c.Clock.Vector(), c.Clock.Dots())[0]
	dot.Counter += 1000
	return version.NewContext([]byte(key), c.Clock.With(dot)).Token(), nil
}

// describeAll returns answers as the list has them.
func (r *run) describeAll(q *request, answers []answer) string {
	texts := make([]string, len(answers))
	for i := range answers {
		if q.op == "rows" || q.op == "watch" { // JSON has no type for values
			answers[i].keyType = strings.TrimPrefix(answers[i].keyType, "value")
		}
		texts[i] = r.describe(q, &answers[i])
	}
	switch {
	case !q.listsNames() || len(answers) == 1 && answers[0].code != "":
	case len(answers) == 0 || q.has("limit") || q.has("cursor"): // the order of keys says which these are
		return fmt.Sprint(len(answers), " listed")
	default:
		slices.Sort(texts)
	}
	return strings.Join(texts, "; ")
}

func (r *run) describe(q *request, a *answer) string {
	items := make([]string, len(a.items))
	for i, it := range a.items {
		if items[i] = it.text; !it.expires.IsZero() {
			items[i] += " (" + describeTime(it.expires) + ")"
		}
	}
	slices.Sort(items)
	words := []string{a.code, a.outcome, a.keyType, strings.Join(items, ", ")}
	if a.omitted {
		words = append(words, "omitted")
	}
	if !a.expires.IsZero() {
		words = append(words, "expires", describeTime(a.expires))
	}
	if q.op == "ttl get" && a.code == "" {
		words = append(words, describeLeft(a))
	}
	if q.has("window") && a.code == "" {
		words = append(words, "for", describeTime(time.Now().Add(a.left)))
	}
	if a.version != nil {
		words = append(words, r.describeVersion(q, cmp.Or(a.key, q.key), *a.version))
	}
	if q.has("report") {
		words = append(words, fmt.Sprint("required=", a.required))
	}
	if q.has("request-id") {
		words = append(words, a.requestID)
	}
	text := strings.Join(slices.DeleteFunc(words, func(w string) bool { return w == "" }), " ")
	switch key := quote(strings.TrimPrefix(a.key, r.prefix)); {
	case a.key == "":
		return cmp.Or(text, "ok")
	case q.op == "keys" || q.op == "collections":
		return strings.TrimSpace(key + " " + text)
	default:
		return key + ": " + cmp.Or(text, "ok")
	}
}

// describeTime returns the hours until a time, or the exact time if it is years away.
func describeTime(t time.Time) string {
	if hours := time.Until(t).Round(time.Hour) / time.Hour; hours < 10_000 {
		return fmt.Sprintf("%dh", hours)
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// describeLeft returns nothing if the time until an expiry fits that expiry.
func describeLeft(a *answer) string {
	switch {
	case a.expires.IsZero() && a.left == 0:
		return "never"
	case (time.Until(a.expires) - a.left).Abs() < time.Minute:
		return ""
	}
	return fmt.Sprint("but in ", a.left)
}

func (r *run) versionsOf(q *request, key string) []uint64 {
	return append([]uint64{0}, r.versions[cmp.Or(q.options["db"], "1")+key]...)
}

// describeVersion names the versions of a guarded key v1, v2 and so on, as they appear. They must grow.
func (r *run) describeVersion(q *request, key string, v uint64) string {
	known := r.versionsOf(q, key)
	i, found := slices.BinarySearch(known, v)
	if !found && i < len(known) {
		return fmt.Sprint("a new version below v", i)
	}
	if !found {
		r.versions[cmp.Or(q.options["db"], "1")+key] = append(known[1:], v)
	}
	return fmt.Sprint("v", i)
}
