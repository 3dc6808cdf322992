package lab

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
	"github.com/dynamo-kv/dynamo/internal/testkit/sim"
)

// verb is a kind of action.
type verb struct {
	name      string
	arguments string // their kinds, which action.setArgument knows
	sentence  string // the format for the arguments
	do        func(w *world, a *action) error

	options     []string
	least, most time.Duration // of the argument TIME
}

// The longest times of faults. They are close to those that random runs of the simulator have.
const (
	maxSkew     = 12 * time.Hour
	maxSlowDisk = 10 * time.Second
	maxDelay    = 20 * time.Second
)

func verbs() []*verb {
	return []*verb{
		{
			name: "put", arguments: "CLIENT NODE KEY VALUE", sentence: "%[1]s puts %[3]s = %[4]s through %[2]s",
			do: request(clientop.OpPut), options: []string{"w=N", "strict", "blind", "overwrite"},
		},
		{
			name: "get", arguments: "CLIENT NODE KEY", sentence: "%[1]s reads %[3]s through %[2]s",
			do: request(clientop.OpGet), options: []string{"r=N", "strict"},
		},
		{
			name: "delete", arguments: "CLIENT NODE KEY", sentence: "%[1]s deletes %[3]s through %[2]s",
			do: request(clientop.OpDelete), options: []string{"w=N", "strict", "overwrite"},
		},
		{name: "clients", arguments: "RATE", sentence: "Other clients send %s requests a second", do: (*world).setLoad},
		{name: "cut", arguments: "NODE NODE", sentence: "The link between %s and %s is cut", do: setLinks(true)},
		{name: "mend", arguments: "NODE NODE", sentence: "The link between %s and %s works again", do: setLinks(false)},
		{name: "isolate", arguments: "NODE", sentence: "All links of %s are cut", do: setLinks(true)},
		{name: "connect", arguments: "NODE", sentence: "All links of %s work again", do: setLinks(false)},
		{name: "duplicate", arguments: "TIME", sentence: "The network repeats messages for up to %s", do: duplicate, most: maxDelay},
		{name: "kill", arguments: "NODE", sentence: "%s loses power", do: onNode((*sim.Cluster).Kill)},
		{name: "start", arguments: "NODE", sentence: "%s starts", do: onNode((*sim.Cluster).Start)},
		{name: "wipe", arguments: "NODE", sentence: "%s gets an empty disk", do: onNode((*sim.Cluster).Wipe)},
		{name: "snapshot", arguments: "NODE", sentence: "The disk of %s is copied", do: onNode((*sim.Cluster).Snapshot)},
		{name: "revert", arguments: "NODE", sentence: "%s gets the copy of its disk back", do: onNode((*sim.Cluster).Revert)},
		{name: "pause", arguments: "NODE TIME", sentence: "%s stands still for %s", do: pause, least: time.Millisecond, most: sim.MaxPause},
		{
			name: "clock", arguments: "NODE TIME", sentence: "The clock of %s is wrong by %s",
			do: setTime((*sim.Cluster).SetClock), least: -maxSkew, most: maxSkew,
		},
		{
			name: "slow", arguments: "NODE TIME", sentence: "Disk writes of %s wait up to %s",
			do: setTime((*sim.Cluster).SetSlowDisk), most: maxSlowDisk,
		},
		{name: "off", arguments: "RULE", sentence: "The seeded bug %s turns its rule off", do: setRule(false)},
		{name: "on", arguments: "RULE", sentence: "The rule against %s is on again", do: setRule(true)},
		{name: "check", sentence: "All faults end, and the judge looks at the disks", do: (*world).check},
	}
}

func findVerb(name string) (*verb, error) {
	names := []string{"wait"}
	for _, v := range verbs() {
		if v.name == name {
			return v, nil
		}
		names = append(names, v.name)
	}
	return nil, fmt.Errorf("%.40q is no action; use %s", name, strings.Join(names, ", "))
}

func (v *verb) usage() string {
	usage := strings.TrimSpace(v.name + " " + v.arguments)
	if len(v.options) > 0 {
		usage += " [" + strings.Join(v.options, "] [") + "]"
	}
	return usage
}

// Usage returns the form of each action.
func Usage() []string {
	forms := []string{"nodes N", "seed N", "wait TIME"}
	for _, v := range verbs() {
		forms = append(forms, v.usage())
	}
	return forms
}

func request(op clientop.Op) func(*world, *action) error {
	return func(w *world, a *action) error {
		r, index := a.request, w.at.done
		r.Op, r.Node = op, a.nodes[0]
		err := w.cluster.Submit(r, func(result *clientop.Result) { w.results[index] = describeResult(op, result) })
		if err == nil {
			w.key, w.results[index] = r.Key, Result{Text: "waits for the answer"}
		}
		return err
	}
}

// setLinks cuts or mends the link between two nodes, or all links of one node.
func setLinks(cut bool) func(*world, *action) error {
	return func(w *world, a *action) error {
		for other := range w.script.nodes {
			if other != a.nodes[0] && (len(a.nodes) == 1 || other == a.nodes[1]) {
				w.cluster.SetCut(a.nodes[0], other, cut)
			}
		}
		return nil
	}
}

func onNode(f func(*sim.Cluster, int) error) func(*world, *action) error {
	return func(w *world, a *action) error { return f(w.cluster, a.nodes[0]) }
}

func setTime(f func(*sim.Cluster, int, time.Duration)) func(*world, *action) error {
	return func(w *world, a *action) error {
		f(w.cluster, a.nodes[0], a.duration)
		return nil
	}
}

func pause(w *world, a *action) error { return w.cluster.Pause(a.nodes[0], a.duration) }

func duplicate(w *world, a *action) error {
	w.cluster.SetDuplicates(a.duration)
	return nil
}

func setRule(on bool) func(*world, *action) error {
	return func(w *world, a *action) error {
		if !bug.Available() {
			return errors.New("this program cannot turn rules off; it needs the overlay of make bug-overlay")
		}
		w.off = slices.DeleteFunc(w.off, func(b bug.Bug) bool { return b == a.rule })
		if !on {
			w.off = append(w.off, a.rule)
		}
		if !on && !slices.Contains(w.everOff, a.rule) {
			w.everOff = append(w.everOff, a.rule)
		}
		bug.Set(w.off...)
		return nil
	}
}

// describeResult says what a client has learned.
func describeResult(op clientop.Op, r *clientop.Result) Result {
	votes := fmt.Sprintf("%d of %d votes", r.Acknowledged, r.Required)
	if r.Fallbacks > 0 {
		votes += fmt.Sprintf(", %d by a fallback", r.Fallbacks)
	}
	var values []string
	for _, v := range r.Set.Live() {
		values = append(values, quote(string(v.Data)))
	}
	switch {
	case r.Outcome == clientop.Written:
		return Result{Text: "acknowledged, with " + votes, Level: Good}
	case op != clientop.OpGet && r.Outcome == clientop.NotWritten:
		return Result{Text: fmt.Sprintf("not written (%v)", r.Code), Level: Warn}
	case op != clientop.OpGet:
		return Result{Text: fmt.Sprintf("not acknowledged (%v); it may be stored or not", r.Code), Level: Warn}
	case r.Code == contract.CodeNotFound:
		return Result{Text: "not found", Level: Good}
	case r.Code != contract.CodeOK:
		return Result{Text: fmt.Sprintf("failed (%v)", r.Code), Level: Warn}
	case len(values) > 1:
		return Result{Text: "returns the siblings " + strings.Join(values, " and "), Level: Good}
	}
	return Result{Text: "returns " + strings.Join(values, ""), Level: Good}
}
