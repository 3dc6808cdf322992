package schedule

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/core"
)

func TestOlderJobsGetPriorityAfterALoss(t *testing.T) {
	priority := func(losses uint32, age time.Duration) uint32 {
		q := &Transaction{jobs: []*Job{{losses: losses}}}
		return q.priority(core.Now{Mono: age})
	}
	if old, young := priority(1, timeout/2), priority(3, trip); old <= young {
		t.Errorf("an old job has the priority %d, and a young one %d", old, young)
	}
}
