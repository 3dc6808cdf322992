package lab

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

const (
	// eventsPerCall limits the work of Play and Prepare to some tens of milliseconds in a browser.
	eventsPerCall = 1000
	// longestStep ends a step in which no message arrives.
	longestStep = 10 * time.Second

	// slowMotion is the automatic speed while messages are under way. Each then takes about half a second.
	slowMotion = 1.0 / 50
	// longestWait is the real time that a wait of the script takes at the automatic speed, if the machine is fast enough.
	longestWait = 3 * time.Second
)

// Session plays a script, and moves through it in both directions.
type Session struct {
	// Routine says whether routine messages, such as gossip, are shown and count as steps. Phi is shown with them.
	Routine bool

	script *Script
	world  *world
	spare  *world // is never ahead of world, so that a step back need not play the whole script again; may be nil
}

// NewSession returns a session at the beginning of a script. The session changes the script.
func NewSession(s *Script) *Session { return &Session{script: s, world: newWorld(s)} }

// Script returns the script, with all that has happened and all that is still to come.
func (s *Session) Script() *Script { return s.script }

// Do inserts the actions of a line at the present position, and executes them up to the first wait. The actions that
// were still to come follow them. A line that begins with "nodes" or "seed" starts a new cluster, with a new Script.
//
// If the text is wrong, or the cluster would refuse one of its actions, Do returns an error and changes nothing.
func (s *Session) Do(text string) error {
	lines, err := split(text)
	if err != nil {
		return err
	}
	fresh := &Script{nodes: s.script.nodes, seed: s.script.seed}
	rest := lines
	for ; len(rest) > 0 && choosesCluster(rest[0]); rest = rest[1:] {
		if err := fresh.addLine(rest[0]); err != nil {
			return err
		}
	}
	if slices.ContainsFunc(rest, choosesCluster) {
		return errors.New("nodes and seed start a new cluster, so they must come first in the line")
	}
	if len(rest) == len(lines) {
		return s.insert(lines)
	}
	next := NewSession(fresh)
	if err := next.insert(rest); err != nil {
		return err
	}
	s.script, s.world, s.spare = next.script, next.world, nil
	return nil
}

// insert does the work of Do for a running cluster.
func (s *Session) insert(lines [][]string) error {
	if s.world.isOver() {
		return fmt.Errorf("the cluster has run for %s, which is the limit; go back, or begin with a new one", formatDuration(maxLength))
	}
	old, at := *s.script, s.world.at
	next := old.upTo(at)
	for _, words := range lines {
		if err := next.addLine(words); err != nil {
			return err
		}
	}
	end := len(next.actions)
	if err := next.continueWith(&old, at); err != nil {
		return err
	}

	// Only a run shows whether the cluster accepts the actions, so they all run now, even those after a wait.
	*s.script = next
	if err := s.try(end); err != nil {
		*s.script = old
		s.moveTo(at)
		return err
	}
	for at.done < end && next.actions[at.done].after == at.since {
		at = position{done: at.done + 1}
	}
	s.moveTo(at)
	return nil
}

// try runs the script until it has executed a number of actions. It stops with an error at the first refused one.
func (s *Session) try(actions int) error {
	w := s.world
	first := w.at.done
	for i := first; i < actions; i++ {
		w.run(position{done: i + 1}, never)
		text := s.script.actions[i].text
		switch {
		case w.at.done == i:
			return fmt.Errorf("%q would come after %s, which is the limit of a cluster", text, formatDuration(maxLength))
		case w.results[i].refused && actions-first == 1:
			return errors.New(w.results[i].Text)
		case w.results[i].refused:
			return fmt.Errorf("no action of the line was executed, because the cluster would refuse %q: %s", text, w.results[i].Text)
		}
	}
	return nil
}

// DropLater removes all that is still to come from the script.
func (s *Session) DropLater() { *s.script = s.script.upTo(s.world.at) }

// Play moves on by the virtual time that passes at a speed in some real time. Speed 0 is automatic: slow while
// messages are under way, real time while a shown phi rises, and fast during long waits. Play may move less far, and it
// stops at the end of the script. From there on it makes the script longer.
func (s *Session) Play(elapsed time.Duration, speed float64) {
	w, events := s.world, 0
	automatic, busy := speed == 0 && w.load.Rate == 0, w.isBusy()
	if speed == 0 {
		speed = s.automaticSpeed()
	}
	to := position{w.at.done, w.at.since + time.Duration(speed*float64(elapsed))}
	if w.at.done < len(s.script.actions) && to.since >= s.script.actions[to.done].after {
		to = position{done: to.done + 1}
	}
	if end := s.script.end(); w.at.before(end) && end.before(to) {
		to = end
	}
	s.run(to, func() bool {
		events++
		return events == eventsPerCall || automatic && !busy && w.isBusy()
	})
}

func (s *Session) automaticSpeed() float64 {
	w, wait := s.world, s.script.tail
	switch {
	case w.load.Rate > 0:
		return 1
	case w.isBusy():
		return slowMotion
	case s.Routine && w.isPhiRising():
		return 1
	case w.at.done < len(s.script.actions):
		wait = s.script.actions[w.at.done].after
	case w.at.since == wait:
		return 1
	}
	return max(1, float64(wait)/float64(longestWait))
}

// Forward moves on until the next message has arrived, or the next action is executed.
func (s *Session) Forward() {
	w := s.world
	from, limit := w.at, w.cluster.Now()+longestStep
	s.run(position{len(s.script.actions), maxLength}, func() bool {
		return from.before(w.stepsOf(s.Routine).last) || w.cluster.Now() >= limit
	})
}

// Back returns to the latest moment at which a message has arrived or an action was executed.
func (s *Session) Back() { s.moveTo(s.stepBack()) }

func (s *Session) stepBack() position { return s.world.stepsOf(s.Routine).before(s.world.at) }

// GoTo moves to the moment after some number of actions.
func (s *Session) GoTo(actions int) {
	s.moveTo(position{done: min(max(0, actions), len(s.script.actions))})
}

// Finish moves to the end of the script.
func (s *Session) Finish() { s.moveTo(s.script.end()) }

func (s *Session) moveTo(to position) {
	if to.before(s.world.at) {
		s.world, s.spare = s.spareFor(to), nil
	}
	s.run(to, never)
}

// Prepare does a part of the work of the next step back, and reports whether more is left. Call it when there is time.
func (s *Session) Prepare() (more bool) {
	to, events := s.stepBack(), 0
	s.spare = s.spareFor(to)
	s.spare.run(to, func() bool {
		events++
		return events == eventsPerCall/10
	})
	return s.spare.at.before(to) && !s.spare.isOver()
}

// spareFor returns a second world that is not beyond a position.
func (s *Session) spareFor(to position) *world {
	if s.spare == nil || to.before(s.spare.at) {
		return newWorld(s.script)
	}
	return s.spare
}

// run runs the world, and makes the script longer if the world has passed its end.
func (s *Session) run(to position, stop func() bool) {
	s.world.run(to, stop)
	if s.script.end().before(s.world.at) {
		s.script.tail = s.world.at.since
	}
}
