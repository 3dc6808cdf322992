package lab

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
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
	// Routine says whether routine messages, such as gossip, are shown and count as steps.
	Routine bool

	script *Script
	world  *world
	spare  *world // is never ahead of world, so that a step back need not play the whole script again; may be nil
}

// NewSession returns a session at the beginning of a script. The session changes the script.
func NewSession(s *Script) *Session { return &Session{script: s, world: newWorld(s)} }

// Script returns the script, with all that has happened and all that is still to come.
func (s *Session) Script() *Script { return s.script }

// Do puts actions at the present position, in place of those that were still to come, and executes them up to the
// first wait. It returns an error if the cluster refuses one, or if the text is wrong; that changes nothing.
func (s *Session) Do(text string) error {
	w := s.world
	if w.isOver() {
		return fmt.Errorf("the cluster has run for %s, which is the limit; go back, or begin with a new one", formatDuration(maxLength))
	}
	lines, err := split(text)
	if err != nil {
		return err
	}
	next := *s.script
	next.actions, next.tail = slices.Clone(next.actions[:w.at.done]), w.at.since
	for _, words := range lines {
		if err := next.addLine(words); err != nil {
			return err
		}
	}
	if next.nodes != s.script.nodes || next.seed != s.script.seed {
		return errors.New("the nodes and the seed of a running cluster cannot change; begin with a new one")
	}
	*s.script = next
	bug.Set(w.off...)
	for i := w.at.done; i < len(next.actions) && next.actions[i].after == w.at.since && !w.isOver(); i++ {
		if w.execute(&next.actions[i]); w.results[i].refused {
			return errors.New(w.results[i].Text)
		}
	}
	return nil
}

// Play moves on by the virtual time that passes at a speed in some real time. Speed 0 is automatic: slow while
// messages are under way, and fast during long waits. Play may move less far, and it stops at the end of the script.
// From there on it makes the script longer.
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
