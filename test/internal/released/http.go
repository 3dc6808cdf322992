package released

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/internal/testkit/testclient"
)

// missedKeys is the number of keys that are written while n3 is dead. n3 owns some of them.
const missedKeys = 32

// HTTP lists the answers of a cluster to the requests in scripts/http.txt: statuses, headers, the JSON fields with
// their types, and the metrics. It also returns an error for each route, method and parameter that this file lacks.
func HTTP(ctx context.Context, program, folder string) (Features, error) {
	all, err := httpRequests()
	if err != nil {
		return nil, err
	}
	c := NewCluster(program, folder)
	defer c.Close()
	if err := Start(ctx, c, procs.AnyPort); err != nil {
		return nil, err
	}
	if err := awaitSample(ctx, c[0].Addr); err != nil {
		return nil, err
	}
	o := Features{}
	for _, state := range []struct {
		name    string
		running int // nodes, from n1 on; the others are killed
		awaited int // of them, those whose status must be reached
		reached func(*nodestatus.Status) bool
	}{
		{"all nodes are alive", 3, 1, func(s *nodestatus.Status) bool { return !s.AntiEntropy.Since.IsZero() }}, // n1 has compared all its partitions
		{"each request needs one replica", 3, 3, func(s *nodestatus.Status) bool { return Stable(s, 3) }},
		{"n3 is dead and misses writes", 2, 2, func(s *nodestatus.Status) bool { return dead(s) == 1 }},
		{"n1 and n2 have hints for n3", 2, 2, func(s *nodestatus.Status) bool { return len(s.Hints.Pending) > 0 }},
		{"n1 is alone", 1, 1, func(s *nodestatus.Status) bool { return dead(s) == 2 && s.Isolated }},
	} {
		c[state.running:].Close()
		if err := AwaitStatus(ctx, c[:state.awaited], "to see that "+state.name, state.reached); err != nil {
			return nil, err
		}
		for _, n := range c[:min(state.running, 2)] {
			if err := o.ask(ctx, n.Addr, map[string]string{}, inState(all, state.name)); err != nil {
				return nil, err
			}
		}
	}
	if err := o.askUnrepaired(ctx, program, filepath.Join(folder, "unrepaired"), inState(all, unrepaired)); err != nil {
		return nil, err
	}
	return o, httpGaps(ctx, testclient.At(c[0].Addr), all)
}

// awaitSample waits until the history in the overview of a node is not empty, so that the answer shows the types in it.
func awaitSample(ctx context.Context, addr string) error {
	return Await(ctx, "the first sample of the history", func() error {
		var overview struct {
			Nodes []struct {
				Report struct{ History struct{ Time []int64 } }
			}
		}
		if err := testclient.At(addr).JSON(ctx, "GET", "/v1/overview?own=true", nil, &overview); err != nil {
			return err
		}
		for _, n := range overview.Nodes {
			if len(n.Report.History.Time) > 0 {
				return nil
			}
		}
		return errors.New("there is none")
	})
}

// unrepaired is the state of a cluster in which replicas that differ stay so.
const unrepaired = "two nodes do not compare their replicas"

// askUnrepaired sends requests to one of two nodes that own all keys and have no anti-entropy.
func (o Features) askUnrepaired(ctx context.Context, program, folder string, requests []httpRequest) error {
	c := NewCluster(program, folder, "--anti-entropy-interval", "0s")[:2]
	defer c.Close()
	if err := Start(ctx, c, procs.AnyPort); err != nil {
		return err
	}
	return o.ask(ctx, c[0].Addr, map[string]string{}, requests)
}

// dead returns the number of members that a node considers dead. Those that it only suspects do not count.
func dead(s *nodestatus.Status) int {
	return len(slices.DeleteFunc(slices.Clone(s.Members), func(m nodestatus.Member) bool { return m.Status != "dead" }))
}

// httpRequest is a request of scripts/http.txt.
type httpRequest struct {
	step
	method, path string
	header       map[string]string
	body         string
}

func httpRequests() (all []httpRequest, err error) {
	steps, err := readScript("http.txt", "all nodes are alive", "each request needs one replica", "n3 is dead and misses writes",
		"n1 and n2 have hints for n3", "n1 is alone", unrepaired, withUsers)
	for _, s := range steps {
		q := httpRequest{step: s, header: make(map[string]string)}
		method, rest, _ := strings.Cut(s.text, " ")
		path, _, _ := strings.Cut(rest, " ") // a description may follow
		q.method, q.path = method, path
		for _, field := range s.fields {
			name, value, _ := strings.Cut(field, " ")
			if name == ">" {
				q.body = value
			} else {
				q.header[strings.TrimSuffix(name, ":")] = value
			}
		}
		all = append(all, q)
	}
	return all, err
}

// inState returns the requests for a state of the cluster.
func inState(all []httpRequest, state string) []httpRequest {
	return slices.DeleteFunc(slices.Clone(all), func(q httpRequest) bool { return q.state != state })
}

// ask sends requests to a node and adds the answers. known has what the requests may use, by its name in braces.
func (o Features) ask(ctx context.Context, addr string, known map[string]string, requests []httpRequest) error {
	known["{large}"] = strings.Repeat("v", 2<<20)
	for _, q := range requests {
		times := 1
		if strings.Contains(q.path, "{each}") {
			times = missedKeys
		}
		for i := range times {
			known["{each}"] = fmt.Sprint("-", i)
			if err := o.askOne(ctx, addr, known, &q); err != nil {
				return fmt.Errorf("%s: %w", q.name, err)
			}
		}
	}
	return nil
}

func (o Features) askOne(ctx context.Context, addr string, known map[string]string, q *httpRequest) error {
	var pairs []string
	for name, value := range known {
		pairs = append(pairs, name, value)
	}
	values := strings.NewReplacer(pairs...)
	header := make(map[string]string)
	for name, value := range q.header {
		header[name] = values.Replace(value)
	}
	a, err := exchange(ctx, testclient.At(addr), q.method, values.Replace(q.path), []byte(values.Replace(q.body)), header)
	if err != nil {
		return err
	}
	known["{context}"] = cmp.Or(a.Header.Get("Dynamo-Context"), known["{context}"])
	known["{version}"] = cmp.Or(a.Header.Get("ETag"), known["{version}"])
	if strings.HasPrefix(q.path, "/v1/backup") {
		known["{block}"] = string(a.Body)
	}
	name := strings.ReplaceAll(q.name, "{each}", "") + ": "
	o.addHead(name, &a)
	if strings.HasPrefix(q.path, "/metrics") {
		o.add("metrics", series(string(a.Body))...)
	}
	if !slices.Contains([]string{"application/json", "application/x-ndjson"}, a.Header.Get("Content-Type")) || len(a.Body) == 0 {
		return nil
	}
	objects := jsonValues(a.Body)
	if len(objects) == 0 {
		return fmt.Errorf("the answer is no JSON: %s", a.Body)
	}
	for _, object := range objects {
		if cursor, ok := object["cursor"].(string); ok {
			known["{cursor}"] = cursor
		}
		o.fields("http", name, object)
	}
	return nil
}

// addHead adds the status and the headers of an answer. Of some headers it also adds what programs parse.
func (o Features) addHead(name string, a *nodehttp.Answer) {
	o.add("http", fmt.Sprintf("%sstatus %d", name, a.Status))
	for header, values := range a.Header {
		switch header {
		case "Date", "Content-Length": // each answer has them
			continue
		case "Content-Type":
			o.add("http", name+"header Content-Type: "+values[0])
		case "Dynamo-Quorum":
			for part := range strings.SplitSeq(values[0], "; ") {
				part, _, _ = strings.Cut(part, "=")
				o.add("http", name+"header Dynamo-Quorum with "+part)
			}
		}
		o.add("http", name+"header "+header)
	}
}

var (
	kind   = regexp.MustCompile(`(?m)^# TYPE (dynamo_\S+) (\S+)$`)
	sample = regexp.MustCompile(`(?m)^(dynamo_[a-z0-9_]+)(?:\{(.*)\})? \S+$`)
	label  = regexp.MustCompile(`([a-z_]+)="((?:[^"\\]|\\.)*)"`)
)

// varies reports whether the values of a label depend on the cluster or the build.
func varies(label string) bool {
	return slices.Contains([]string{"peer", "target", "version", "revision", "goversion", "le"}, label)
}

// series lists metrics with their types, and each series with its labels.
func series(text string) (out []string) {
	for _, k := range kind.FindAllStringSubmatch(text, -1) {
		out = append(out, k[1]+" is a "+k[2])
	}
	for _, s := range sample.FindAllStringSubmatch(text, -1) {
		var labels []string
		for _, l := range label.FindAllStringSubmatch(s[2], -1) {
			if varies(l[1]) {
				l[2] = "*"
			}
			labels = append(labels, fmt.Sprintf("%s=%q", l[1], l[2]))
		}
		out = append(out, s[1]+"{"+strings.Join(labels, ",")+"}")
	}
	return out
}
