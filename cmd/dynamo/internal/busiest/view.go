package busiest

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/space"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// view turns a report into lines of text.
type view struct {
	*top.Report
	slow     bool  // show slow requests instead of keys and clients
	rows     int   // the most rows of a table, except that of the nodes
	nodes    int   // the most rows of that table; 0: no limit
	failure  error // why there is no newer report, or nil
	coloured bool
}

// linesWithin returns at most height lines. It shortens all tables, so that each of them stays on the screen.
func (v view) linesWithin(height int) []string {
	v.nodes = max(1, height/4)
	lines := v.lines()
	for len(lines) > height && v.rows > 1 {
		v.rows--
		lines = v.lines()
	}
	return lines[:min(len(lines), max(1, height))]
}

func (v view) lines() []string {
	p := &page{coloured: v.coloured}
	if v.failure != nil {
		p.line(cli.Red, "These figures are out of date: "+v.failure.Error())
	}
	v.addSummary(p)
	v.addNodes(p)
	if v.slow {
		v.addCauses(p)
		v.addSlow(p)
		return p.lines
	}
	ofRequests := func(l top.Load) float64 { return float64(l.Requests) / float64(max(1, v.Requests)) }
	ofBytes := func(l top.Load) float64 { return float64(l.Bytes) / float64(max(1, v.Bytes)) }
	ofCPU := func(l top.Load) float64 { return float64(l.CPU) / float64(max(1, v.CPU)) }
	v.addKeys(p, "KEYS BY REQUESTS", v.KeysByRequests, ofRequests)
	v.addKeys(p, "KEYS BY BYTES", v.KeysByBytes, ofBytes)
	v.addClients(p, "CLIENTS BY CPU TIME", v.ClientsByCPU, ofCPU)
	v.addClients(p, "CLIENTS BY REQUESTS", v.ClientsByRequests, ofRequests)
	v.addClients(p, "CLIENTS BY BYTES", v.ClientsByBytes, ofBytes)
	return p.lines
}

func (v view) addSummary(p *page) {
	seconds := max(1, v.Seconds)
	perSecond := func(n uint64) uint64 { return uint64(float64(n)/seconds + 0.5) }
	p.line(bold, fmt.Sprintf("Last %.0f s: %s (%s/s), %s (%s/s)", seconds,
		requestsText(v.Requests), grouped(perSecond(v.Requests)), space.Size(v.Bytes), space.Size(perSecond(v.Bytes))))
	slow := uint64(0)
	for _, n := range v.Nodes {
		slow += n.Slow
		if n.Error != "" {
			p.line(cli.Red, n.ID+" is missing: "+n.Error)
		}
	}
	text := fmt.Sprintf("%s took %d ms or more", requestsText(slow), top.SlowTime.Milliseconds())
	if v.slow {
		p.line("", text)
	} else if slow > 0 {
		p.line("", text+"; 'dynamo top --slow' shows why")
	}
}

func (v view) addNodes(p *page) {
	t := table{columns: []column{left("NODE"), right("DISK SYNC"), right("DISK READ"), right("REQUESTS"), right("BYTES"), right("SLOW"), left("BACKGROUND WORK")}}
	answered := slices.DeleteFunc(slices.Clone(v.Nodes), func(n top.Node) bool { return n.Error != "" })
	shown := first(answered, cmp.Or(v.nodes, len(answered)))
	for _, n := range shown {
		t.add(plain(n.ID), diskCell(&n, n.Sync), diskCell(&n, n.Read), plain(grouped(n.Requests)), plain(space.Size(n.Bytes)), plain(grouped(n.Slow)), workCell(n.Background))
	}
	p.table(&t)
	if more := len(answered) - len(shown); more > 0 {
		p.line(faint, "and "+cli.Plural(more, "more node")+"; --once shows all")
	}
}

func (v view) addKeys(p *page, title string, rows []top.BusyKey, share func(top.Load) float64) {
	t := table{columns: []column{left(title), right("REQUESTS"), right("BYTES"), right("SIZE"), left("KEY")}}
	for _, r := range first(rows, v.rows) {
		t.add(shareCell(share(r.Load)), plain(grouped(r.Requests)), plain(space.Size(r.Bytes)), sizeCell(r.Size), keyCell(&r.Key))
	}
	p.table(&t)
}

func (v view) addClients(p *page, title string, rows []top.BusyClient, share func(top.Load) float64) {
	t := table{columns: []column{left(title), right("REQUESTS"), right("BYTES"), right("INTERFACE"), left("CLIENT")}}
	for _, r := range first(rows, v.rows) {
		t.add(shareCell(share(r.Load)), plain(grouped(r.Requests)), plain(space.Size(r.Bytes)), plain(r.Interface), plain(clientText(&r.Client)))
	}
	p.table(&t)
}

// addCauses adds what the slowest requests of the last minute have waited for, by their share of the time.
func (v view) addCauses(p *page) {
	took := map[string]float64{}
	requests := map[string]uint64{}
	total := 0.0
	for _, q := range v.Slow {
		if q.IsRecent() {
			took[q.WaitedFor] += q.Took
			requests[q.WaitedFor]++
			total += q.Took
		}
	}
	causes := slices.SortedFunc(maps.Keys(took), func(a, b string) int { return cmp.Or(cmp.Compare(took[b], took[a]), cmp.Compare(a, b)) })
	t := table{columns: []column{left("TIME OF THE SLOWEST"), right("REQUESTS"), left("WAITED FOR")}}
	for _, cause := range first(causes, v.rows) {
		t.add(shareCell(took[cause]/total), plain(grouped(requests[cause])), plain(cause))
	}
	p.table(&t)
}

func (v view) addSlow(p *page) {
	t := table{columns: []column{
		right("TOOK"), left("AGO"), left("NODE"), left("WAITED FOR"), left("OPERATION"), right("SIZE"), left("KEY"), left("CLIENT"),
	}}
	for _, q := range first(v.Slow, v.rows) {
		ago := plain((time.Duration(q.Age) * time.Second).String())
		if !q.IsRecent() {
			ago.colour = faint
		}
		operation := plain(q.Operation)
		if q.Error != "" {
			operation = cell{q.Operation + " (" + q.Error + ")", cli.Red}
		}
		client := plain(q.Client.Interface + " " + clientText(&q.Client))
		t.add(plain(durationText(q.Took)), ago, plain(q.Node), plain(q.WaitedFor), operation, sizeCell(q.Size), keyCell(&q.Key), client)
	}
	p.table(&t)
}

func first[T any](all []T, n int) []T { return all[:min(n, len(all))] }
