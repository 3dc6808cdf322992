package rules

import (
	"math/rand/v2"
	"time"
)

const (
	// dismissPause is the time that Dismiss takes for each watcher, and maxDismissal that for all of them.
	dismissPause = 2 * time.Millisecond
	maxDismissal = 10 * time.Second
	// fewWatchers can move to other nodes at once.
	fewWatchers = 100
)

// dismissal has a channel for each group of watchers. It is closed when the group must move to other nodes.
type dismissal [256]chan struct{}

func newDismissal() (d dismissal) {
	for i := range d {
		d[i] = make(chan struct{})
	}
	return d
}

func (d *dismissal) choose() <-chan struct{} { return d[rand.N(len(d))] }

// Dismiss is Stop, but ends the watches over some seconds if there are many, unless hurry is closed. If thousands of watchers moved
// at once, requests at the other nodes would time out. It must be called at most once.
func (w *Watches) Dismiss(hurry <-chan struct{}) {
	defer w.Stop()
	watchers := w.Stats().Watches
	if watchers <= fewWatchers {
		return
	}
	tick := time.NewTicker(min(time.Duration(watchers)*dismissPause, maxDismissal) / time.Duration(len(w.groups)))
	defer tick.Stop()
	for _, group := range &w.groups {
		close(group)
		select {
		case <-tick.C:
		case <-hurry:
			return
		}
	}
}
