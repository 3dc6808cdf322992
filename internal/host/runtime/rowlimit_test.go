package runtime

import (
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

func TestWatchersLeavePlacesToRanges(t *testing.T) {
	for step, page := range map[rowRead]rowRead{
		{request: &clientop.Request{Op: clientop.OpWatch}}: {request: &clientop.Request{Op: clientop.OpRange}},
		{message: &core.Envelope{Msg: &core.Follow{}}}:     {message: &core.Envelope{Msg: &core.List{}}},
	} {
		var q queue
		for range maxRowReads {
			q.addRows(step)
		}
		if q.addRows(step) || !q.addRows(page) {
			t.Errorf("a list that is full of %+v takes another one, or no range", step)
		}
	}
}
