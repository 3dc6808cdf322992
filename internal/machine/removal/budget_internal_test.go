package removal

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/calc/admission"
)

func TestStepsOnCreditRestUntilTheyAreBehind(t *testing.T) {
	const step = time.Millisecond
	b := budget{pool: new(admission.SlotPool), credit: new(credit)}
	b.pool.LimitTime(0.2)
	now := time.Hour
	percentOf := func(length time.Duration) int {
		var worked time.Duration
		for end := now + length; now < end; now += step {
			b.credit.earn(admission.ItemCost)
			if b.mayStep(now) {
				b.charge(now, admission.ItemCost)
				b.pool.EndStep(now+step, step)
				worked += step
			}
		}
		return int(100 * worked / length)
	}
	if got := percentOf(behindAfter); got != 20 {
		t.Errorf("at first the work takes %d %% of the time; want its share", got)
	}
	if got := percentOf(behindAfter); got < 99 {
		t.Errorf("work that is behind takes %d %% of the time; want all", got)
	}
	now += caughtUpAfter
	if got := percentOf(behindAfter); got != 20 {
		t.Errorf("after it has caught up, the work takes %d %% of the time; want its share", got)
	}
}
