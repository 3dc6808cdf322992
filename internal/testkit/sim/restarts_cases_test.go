package sim

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

// restartCase is one way in which the machines of a history restart.
type restartCase struct {
	history *restartHistory
	mode    restartMode
	steps   []restartStep
}

// restartMode says what happens before and between the steps of a case.
type restartMode struct {
	name     string
	outage   time.Duration // before the first step
	pause    time.Duration // for which the running machines are alone after each step
	repeated bool          // the power fails again at the end of each pause
	inMemory bool          // the machines run at the beginning, and lose their data when they stop
}

// restartStep starts or stops a machine.
type restartStep struct {
	machine int
	action  restartAction
}

type restartAction string

const (
	startIntact restartAction = "intact"
	startEmpty  restartAction = "empty"
	stopMachine restartAction = "stop"
)

func restartModes() []restartMode {
	const (
		// alone is enough to form a cluster, to find the missing members dead, and to refill a disk.
		alone = 30 * time.Second
		// hurried is enough to join, but often not to refill a disk.
		hurried = 150 * time.Millisecond
	)
	return []restartMode{
		{name: "short-outage", outage: 10 * time.Second, pause: alone},
		{name: "long-outage", outage: 2 * id.MaxDiskAge, pause: alone},
		{name: "repeated-outage", outage: 10 * time.Second, pause: alone, repeated: true},
		{name: "hurried", outage: 10 * time.Second, pause: hurried},
		{name: "memory", pause: alone, inMemory: true},
		{name: "memory-hurried", pause: hurried, inMemory: true},
	}
}

// String returns the name of the case, such as "replaced/long-outage/n3=intact,n1=empty,n2=intact,n4=intact".
func (c *restartCase) String() string {
	var steps []string
	for _, s := range c.steps {
		steps = append(steps, fmt.Sprintf("%v=%s", nodeID(s.machine), s.action))
	}
	return c.history.name + "/" + c.mode.name + "/" + strings.Join(steps, ",")
}

// restartCases returns all cases.
func restartCases() (all []restartCase) {
	for _, h := range restartHistories() {
		for _, mode := range restartModes() {
			all = append(all, restartCase{history: h, mode: mode}.completions()...)
		}
	}
	return all
}

// completions returns the cases that begin with the steps of c, and end when each machine has started once.
func (c restartCase) completions() (all []restartCase) {
	for machine := range c.history.roles {
		for _, action := range c.nextActions(machine) {
			next := c
			next.steps = append(slices.Clip(c.steps), restartStep{machine, action})
			all = append(all, next.completions()...)
		}
	}
	if all == nil {
		return []restartCase{c}
	}
	return all
}

// nextActions returns what a machine can do after the steps of c.
func (c *restartCase) nextActions(machine int) []restartAction {
	roles := c.history.roles
	twin := strings.LastIndexByte(roles[:machine], roles[machine])
	switch latest := c.latestAction(machine); {
	case latest == stopMachine:
		return []restartAction{startEmpty}
	case latest != "":
		return nil
	case twin >= 0 && c.latestAction(twin) == "": // interchangeable machines take their first steps in one order
		return nil
	case !c.mode.inMemory:
		return []restartAction{startIntact, startEmpty}
	case c.history.isOff(machine):
		return []restartAction{startEmpty}
	}
	return []restartAction{stopMachine}
}

// latestAction returns the latest action of a machine, or "".
func (c *restartCase) latestAction(machine int) (latest restartAction) {
	for _, s := range c.steps {
		if s.machine == machine {
			latest = s.action
		}
	}
	return latest
}
