package sim

import (
	"fmt"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/testkit/long"
)

// crowd lets many callers put values without a read at the first node, each a few times in sequence. The cluster has five nodes, so some writes
// are forwarded. Its disks are so slow that the node answers about 500 requests a second. It returns how often each code was the result, and the longest time of a request.
func crowd(t *testing.T, callers, each int) (results map[contract.Code]int, slowest time.Duration) {
	t.Helper()
	c := NewCluster(1, 5, nil)
	c.w.plan.Fsync = 30 * time.Millisecond
	results = map[contract.Code]int{}
	var keys []*keyHistory
	for i := range callers {
		keys = append(keys, c.w.load.addKey(fmt.Sprint("k", i)))
	}
	var put func(k *keyHistory, left int)
	put = func(k *keyHistory, left int) {
		began := c.Now()
		err := c.Submit(Request{Op: clientop.OpPut, Key: string(k.key), Value: fmt.Sprint(k.index, "/", left), Blind: true}, func(r *clientop.Result) {
			results[r.Code]++
			if slowest = max(slowest, c.Now()-began); r.Code != contract.CodeOK && r.Outcome != clientop.NotWritten {
				t.Errorf("a put ends with %v and the outcome %v", r.Code, r.Outcome)
			}
			if left > 1 {
				put(k, left-1)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	for _, k := range keys {
		put(k, each)
	}
	c.RunUntil(c.Now() + time.Duration(each)*(defaultRequest+answerGrace))
	c.Check()
	for _, v := range c.Violations() {
		t.Error(v)
	}
	return results, slowest
}

// A burst at an idle node is slowed down. No request is refused, although some wait for more than half of their time.
func TestCrowdIsSlowedDown(t *testing.T) {
	long.Only(t)
	const callers, each = 600, 3
	if results, slowest := crowd(t, callers, each); results[contract.CodeOK] != callers*each || slowest < defaultRequest/2 {
		t.Errorf("the results are %v, and the slowest took %v", results, slowest)
	}
}

// Of a burst that is too large, the requests that cannot be answered in time are refused before anything is written.
func TestCrowdAboveCapacityIsRefused(t *testing.T) {
	long.Only(t)
	const callers = 2500
	results, slowest := crowd(t, callers, 1)
	if ok, refused := results[contract.CodeOK], results[contract.CodeOverloaded]; ok < callers/3 || refused == 0 || ok+refused != callers || slowest > defaultRequest {
		t.Errorf("the results are %v, and the slowest took %v", results, slowest)
	}
}
