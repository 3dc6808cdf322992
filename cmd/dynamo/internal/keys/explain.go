package keys

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// explained is the part of /v1/explain/{key} that the command prints.
type explained struct {
	Node      string
	Position  string
	Partition int
	Phase     string
	Equal     bool
	Layouts   []struct {
		Name   string
		Owners []string
	}
	Nodes []explainedNode

	row string // the sort key, if the key is a collection
}

type explainedNode struct {
	ID, Role, Status, Error string
	Datacentre              string // empty for that of the node that was asked
	Missing                 int    // versions that it has not seen
	Refilling               bool
	Held                    struct {
		Layout, Phase string
		Copy          explainedSet
		Hint          *struct {
			Owners []struct {
				ID    string
				Data  bool
				Since time.Time
			}
			Kept explainedSet
		}
	}
}

// role returns the node's role, and names its datacentre if that is another one.
func (n *explainedNode) role() string {
	if n.Datacentre == "" {
		return n.Role
	}
	return n.Role + " in " + n.Datacentre
}

type explainedSet struct {
	Content  *explainedContent // nil if the siblings are values
	Siblings []explainedSibling
	Omitted  int
}

// explainedContent is a counter, a set or a map.
type explainedContent struct {
	Type                   string
	Value, Members, Fields int64
	Bytes                  int64
}

// text returns the content in plain words.
func (c *explainedContent) text() string {
	switch c.Type {
	case "counter":
		return fmt.Sprintf("counter at %d", c.Value)
	case "set":
		return "set, " + cli.Plural(c.Members, "member")
	}
	return c.Type + ", " + cli.Plural(c.Fields, "field")
}

type explainedSibling struct {
	Dot struct {
		Actor   string
		Counter uint64
	}
	Clock      map[string]uint64
	Timestamp  time.Time
	Tombstone  bool
	Expires    time.Time // zero: never
	SetsExpiry bool      `json:"sets_end"`
	Expired    bool      `json:"ended"`
	Dropped    bool      // expired, and without data
	Bytes      int
}

// content says what a sibling is, and how many bytes its data has.
func (v *explainedSibling) content() (what, size string) {
	size = strconv.Itoa(v.Bytes)
	switch {
	case v.SetsExpiry:
		return "expiry", "-"
	case v.Tombstone:
		return "tombstone", size
	case v.Dropped:
		return "dropped value", "-"
	case v.Expired:
		return "expired value", size
	}
	return "value", size
}

// expiry returns when the value expires, or "-" if it never does.
func (v *explainedSibling) expiry() string {
	if v.Expires.IsZero() {
		return "-"
	}
	return v.Expires.Format(time.RFC3339)
}

// dot returns the dot of a sibling as text.
func (v *explainedSibling) dot() string { return fmt.Sprintf("%s:%d", v.Dot.Actor, v.Dot.Counter) }

// newExplain returns the command dynamo explain.
func newExplain() *cobra.Command {
	var q request
	cmd := &cobra.Command{
		Use:   "explain KEY",
		Short: "Show which nodes own a key and what each of them stores",
		Long: `Show which nodes own a key and what each of them stores: the position and the
partition of the key, the layout, the owners in order, and the fallbacks. For
each node it shows the dot and the size of every sibling, including tombstones,
or why the node has not answered. It also shows hints for the key. A second
table has the timestamp, the expiry time and the vector clock of each sibling.
Values are not shown.

For a counter, the command shows the value on each node. For a set or map, it
shows the number of members or fields. The siblings of these types are the
changes that still count; the second table has the latest 100.

Soon after a value has expired, each node drops its data. It is then shown as a
dropped value.

With --guarded it shows the owners of a guarded key with their disks, whether
the node reaches a majority of them, and the key's version and expiry time.`,
		Example: `  dynamo explain greeting
  dynamo explain greeting --json | jq '.nodes[] | {id, copy: .held.copy}'`,
		Args: cli.Arguments(1, 1),
	}
	q.Register(cmd, "print the node's response as JSON")
	cmd.Flags().Duration("timeout", 0, "timeout for requests to the nodes, 1ms to 1m (default: the node's setting)")
	q.registerGuarded(cmd)
	registerRow(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error { return q.explain(cmd, args[0]) }
	return cmd
}

// explain prints the answer for a key.
func (q *request) explain(cmd *cobra.Command, key string) error {
	if key == "" {
		return emptyKey(cmd)
	}
	var e interface {
		text(key string, coloured bool) string
	} = &explained{row: cmd.Flag("row").Value.String()}
	query := queryOf(cmd)
	if q.guarded {
		e = new(explainedGuarded)
		query.Set("db", strconv.Itoa(q.database))
	}
	r := &nodehttp.Request{Path: "/v1/explain/", Key: key, Query: query.Encode()}
	return q.Show(cmd, r, e, func(coloured bool) string { return e.text(key, coloured) })
}

// text returns the answer as text.
func (e *explained) text(key string, coloured bool) string {
	b := cli.Page{Coloured: coloured}
	name := fmt.Sprintf("key %q", key)
	if e.row != "" {
		name = fmt.Sprintf("row %q of %q", e.row, key)
	}
	b.Linef("%s: position %s, partition %d", name, e.Position, e.Partition)
	for i, l := range e.Layouts {
		what := e.Phase
		if i < len(e.Layouts)-1 {
			what = "to be replaced"
		}
		b.Linef("layout %s, %s: owners %s", l.Name, what, strings.Join(l.Owners, ", "))
	}
	b.Paint(cli.Yellow, e.notes()...)
	b.Linef("")
	rows := [][]string{{"NODE", "ROLE", "STATUS", "HOLDS", "BYTES", "DOT"}}
	for i := range e.Nodes {
		rows = append(rows, e.Nodes[i].rows()...)
	}
	b.Table(rows)
	b.Section(e.siblings())
	return b.String()
}

// siblings returns a table with the time, the expiry and the clock of each sibling. Each clock entry
// has its own line. If nodes store a sibling with different clocks, the table has all of
// them.
func (e *explained) siblings() [][]string {
	rows := [][]string{{"DOT", "TIME", "EXPIRES", "CLOCK"}}
	seen := map[string]bool{}
	add := func(s *explainedSet) {
		for i := range s.Siblings {
			dot, clock := s.Siblings[i].dot(), clockTexts(s.Siblings[i].Clock)
			name := fmt.Sprint(dot, clock)
			if seen[name] {
				continue
			}
			seen[name] = true
			at, expiry := s.Siblings[i].Timestamp.Format(time.RFC3339), s.Siblings[i].expiry()
			for _, entry := range clock {
				rows = append(rows, []string{dot, at, expiry, entry})
				dot, at, expiry = "", "", ""
			}
		}
	}
	for i := range e.Nodes {
		add(&e.Nodes[i].Held.Copy)
		if hint := e.Nodes[i].Held.Hint; hint != nil {
			add(&hint.Kept)
		}
	}
	return rows
}

// notes returns what needs attention.
func (e *explained) notes() []string {
	var notes []string
	if !e.Equal {
		notes = append(notes, "the owners differ, or some have not answered")
	}
	for i := range e.Nodes {
		n := &e.Nodes[i]
		if n.Error != "" {
			notes = append(notes, fmt.Sprintf("no answer from %s: %s", n.ID, n.Error))
			continue
		}
		if n.Missing > 0 {
			note := fmt.Sprintf("%s is missing %s that others have", n.ID, cli.Plural(n.Missing, "change"))
			if n.Refilling {
				note += "; it is refilling its disk"
			}
			notes = append(notes, note)
		}
		otherLayout := n.Held.Layout != e.Layouts[len(e.Layouts)-1].Name || n.Held.Phase != e.Phase
		if otherLayout && n.Datacentre == "" { // each datacentre has its own layout
			notes = append(notes, fmt.Sprintf("%s uses layout %s, %s", n.ID, n.Held.Layout, n.Held.Phase))
		}
		if n.Held.Hint == nil {
			continue
		}
		for _, o := range n.Held.Hint.Owners {
			what := "has a hint for " + o.ID
			if !o.Data {
				what = fmt.Sprintf("has a marker since %s that %s missed a write", o.Since.Format(time.RFC3339), o.ID)
			}
			notes = append(notes, n.ID+" "+what)
		}
	}
	return notes
}

// rows returns a line for each sibling in the replica and the hint of a node, or one line
// if there is none.
func (n *explainedNode) rows() [][]string {
	if n.Error != "" {
		return [][]string{{n.ID, n.role(), n.Status, "?", "-", "-"}}
	}
	rows := n.Held.Copy.rows(n, "")
	if n.Held.Hint != nil {
		rows = append(rows, n.Held.Hint.Kept.rows(n, " (hint)")...)
	}
	if len(rows) == 0 {
		rows = [][]string{{n.ID, n.role(), n.Status, "nothing", "-", "-"}}
	}
	return rows
}

// rows returns a line for each sibling of a set, or one line for a counter, set or map.
func (s *explainedSet) rows(n *explainedNode, where string) [][]string {
	if c := s.Content; c != nil {
		return [][]string{{n.ID, n.role(), n.Status, c.text() + where, strconv.FormatInt(c.Bytes, 10), "-"}}
	}
	var rows [][]string
	for i := range s.Siblings {
		v := &s.Siblings[i]
		what, size := v.content()
		rows = append(rows, []string{n.ID, n.role(), n.Status, what + where, size, v.dot()})
	}
	return rows
}

// clockTexts returns the entries of a clock, sorted by actor. It returns "-" for an empty
// clock.
func clockTexts(clock map[string]uint64) []string {
	if len(clock) == 0 {
		return []string{"-"}
	}
	parts := make([]string, 0, len(clock))
	for actor, counter := range clock {
		parts = append(parts, fmt.Sprintf("%s:%d", actor, counter))
	}
	slices.Sort(parts)
	return parts
}
