package admission

import (
	"slices"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/timeshare"
)

const (
	mib = 1 << 20
	ms  = time.Millisecond
)

// workFor lets some kinds of work do steps of these lengths whenever they may. Meanwhile a peer that ignores all pauses takes
// peerTime of each millisecond. It returns the time that each kind has got.
func workFor(length time.Duration, share float64, slots int, peerTime time.Duration, steps ...time.Duration) []time.Duration {
	var p SlotPool
	p.Limit(0, slots, TopRate)
	p.LimitTime(share)
	work := make([]Slot, len(steps))
	got := make([]time.Duration, len(steps))
	for now := time.Duration(0); now < length; now += ms / 10 {
		for i, took := range steps {
			if p.MayStep(now, &work[i]) {
				p.Charge(now, &work[i], ItemCost)
				now += took
				got[i] += took
				p.EndStep(now, took)
			}
		}
		if peerTime > 0 {
			p.Serve(now, ItemCost)
			p.EndStep(now, peerTime/10)
		}
		p.EndRound(now)
	}
	return got
}

func TestAllWorkTogetherKeepsTheShare(t *testing.T) {
	for _, slots := range []int{1, 5} {
		got := workFor(10*time.Second, 0.2, slots, 0, ms/5, ms, 5*ms)
		if sum := got[0] + got[1] + got[2]; sum < 1900*ms || sum > 2100*ms || slices.Min(got) < 50*ms {
			t.Errorf("with %d slots the kinds of work get %v of 10 s; want 2 s together, and some for each", slots, got)
		}
	}
}

func TestWorkDoesNotRestWithoutClients(t *testing.T) {
	if got := workFor(time.Second, 0, 5, 0, 5*ms); got[0] < 950*ms {
		t.Errorf("the work gets %v of a second", got[0])
	}
}

func TestPeersDoNotStarveOwnWork(t *testing.T) {
	got := workFor(10*time.Second, 0.2, 1, ms/2, ms, ms)
	if slices.Min(got) < 20*ms || slices.Max(got) > 100*ms {
		t.Errorf("the kinds of work get %v; want about one step of either in %v", got, timeshare.MaxRest)
	}
}

func TestOnlyBackgroundStepsCount(t *testing.T) {
	for weight, want := range map[Weight]time.Duration{0: 0, Urgent: 3 * ms, Patient: 7 * ms} {
		var p SlotPool
		p.LimitTime(0.25)
		p.NoteStep(weight)
		p.EndStep(time.Second, ms)
		p.EndStep(time.Second, ms) // of a client
		if got := p.Rest(time.Second); got != want {
			t.Errorf("after a step with the weight %d the rest is %v; want %v", weight, got, want)
		}
	}
}

func TestSourceAsksForPauses(t *testing.T) {
	var p SlotPool
	if pause := p.Serve(0, mib); pause != 0 {
		t.Errorf("without a limit the pause is %v", pause)
	}
	p.Limit(0, 2, 5*mib)
	for i, want := range []time.Duration{100 * ms, 200 * ms} {
		if pause := p.Serve(0, mib); pause != want {
			t.Errorf("pause %d is %v; want %v", i, pause, want)
		}
	}
	if pause := p.Serve(0, 100*mib); pause != MaxPause {
		t.Errorf("the pause is %v; want at most %v", pause, MaxPause)
	}
}

func TestPeersAreSlowedWhenTheShareIsUsedUp(t *testing.T) {
	var p SlotPool
	p.Limit(0, 2, TopRate)
	p.LimitRemote(mib)
	p.LimitTime(0.25)
	if pause, rate := p.Serve(0, ItemCost), p.RateForPeer(0); pause != 0 || rate != TopRate {
		t.Errorf("at first a peer gets the pause %v and the rate %d", pause, rate)
	}
	p.EndStep(2*ms, 2*ms)
	if pause, rate := p.Serve(2*ms, ItemCost), p.RateForPeer(2*ms); pause != 6*ms || rate != mib {
		t.Errorf("after a step of 2 ms a peer gets the pause %v and the rate %d", pause, rate)
	}
}
