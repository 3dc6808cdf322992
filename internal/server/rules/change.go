package rules

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/decision"
	"github.com/dynamo-kv/dynamo/internal/model/id"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// ChangeTimeout is the default time for the nodes to agree on a change of the cluster.
const ChangeTimeout = 10 * time.Second

// CheckChange returns a *Refused if a change lacks something, or has numbers that are not allowed.
func CheckChange(c *clientop.Change) error {
	switch c.Kind {
	case clientop.LeaveNode, clientop.DrainDatacentre, clientop.RemoveNodes, clientop.ReplaceNode, clientop.StopNode:
		if c.Datacentre != "" && len(c.Nodes) > 0 {
			return Invalidf("name either nodes or a datacentre, not both")
		}
		if len(c.Nodes) == 0 && c.Datacentre == "" {
			return Invalidf("no node is specified; name one")
		}
	case clientop.SetReplicas:
		if len(c.Copies) > 0 {
			return checkDatacentreCopies(c)
		}
		if c.Replicas < 1 || c.Replicas > ring.MaxReplicas {
			return Invalidf("replicas is %d; it must be between 1 and %d", c.Replicas, ring.MaxReplicas)
		}
		for _, q := range [...]struct {
			name  string
			value int
		}{{"r", c.Quorums.R}, {"w", c.Quorums.W}} {
			if q.value < 0 || q.value > c.Replicas {
				return Invalidf("%s is %d; it must be between 1 and %d, the number of replicas", q.name, q.value, c.Replicas)
			}
		}
	case clientop.SetFallbacks:
		if c.Fallbacks < 0 || c.Fallbacks > ring.MaxFallbacks {
			return Invalidf("the fallback limit is %d; it must be between 1 and %d, or all", c.Fallbacks, ring.MaxFallbacks)
		}
	case clientop.CancelChange, clientop.AcceptLoss, clientop.SetDatabase0:
	}
	if c.Kind == clientop.ReplaceNode && c.Replacement == "" {
		return Invalidf("no node is specified to replace %s", c.Nodes[0])
	}
	if len(c.Nodes) > id.MaxMembers {
		return Invalidf("%d nodes are named; at most %d are allowed", len(c.Nodes), id.MaxMembers)
	}
	slices.Sort(c.Nodes)
	c.Nodes = slices.Compact(c.Nodes)
	return nil
}

// checkDatacentreCopies checks a change that gives datacentres their own copies.
func checkDatacentreCopies(c *clientop.Change) error {
	if c.Quorums != (ring.Quorums{}) {
		return Invalidf("r and w are more than half of the copies in each datacentre; leave them out")
	}
	for _, in := range c.Copies {
		if in.Datacentre == "" || in.Replicas < 1 || in.Replicas > ring.MaxReplicas {
			return Invalidf("datacentre %q has %d replicas; it needs a name, and between 1 and %d", in.Datacentre, in.Replicas, ring.MaxReplicas)
		}
	}
	return nil
}

// ParseDatacentreCopies parses the number of copies in each datacentre, such as eu=3,us=3.
func ParseDatacentreCopies(text string) (all []clientop.Copies, err error) {
	for part := range strings.SplitSeq(text, ",") {
		name, number, ok := strings.Cut(part, "=")
		name = strings.TrimSpace(name)
		n, err := strconv.Atoi(strings.TrimSpace(number))
		if !ok || name == "" || err != nil || n < 1 || n > ring.MaxReplicas {
			return nil, Invalidf("%q is not a replica count for a datacentre; write, for example, eu=3,us=3, with numbers between 1 and %d", part, ring.MaxReplicas)
		}
		if slices.ContainsFunc(all, func(c clientop.Copies) bool { return c.Datacentre == name }) {
			return nil, Invalidf("datacentre %s is named twice", name)
		}
		all = append(all, clientop.Copies{Datacentre: name, Replicas: n})
	}
	return all, nil
}

// ParseFallbacks parses a limit of fallbacks: a number, or all.
func ParseFallbacks(text string) (int, error) {
	if text == "all" {
		return ring.AllFallbacks, nil
	}
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > ring.MaxFallbacks {
		return 0, Invalidf("the fallback limit is %q; it must be between 1 and %d, or all", text, ring.MaxFallbacks)
	}
	return n, nil
}

// ParseDatabase0 parses a meaning of Redis database 0.
func ParseDatabase0(text string) (decision.Meaning, error) {
	meaning, ok := decision.ParseMeaning(text)
	if !ok {
		return meaning, Invalidf("the meaning of Redis database 0 is %q; it must be guarded, ordinary, or a database between 1 and 15", text)
	}
	return meaning, nil
}

// ExplainChange returns a sentence that says why the cluster was not changed.
func ExplainChange(r *clientop.Reply) string {
	if r.Detail != "" {
		return r.Detail
	}
	if r.Result.Code == contract.CodeTimeout {
		return "the nodes have not agreed in time; the change may still take effect, so repeat the request"
	}
	return r.Result.Code.Info().Message
}
