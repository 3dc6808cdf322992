package schedule

import (
	"bytes"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/model/version"
)

func TestOrdinary(t *testing.T) {
	// exchange is a request, as its number of steps or -1 for a read, and its result.
	type exchange struct {
		steps  int
		result clientop.Result
	}
	five := &types.Snapshot{Type: types.Value, Fields: []types.Field{{Value: []byte("5")}}}
	read, written := exchange{-1, clientop.Result{Code: contract.CodeOK}}, clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Found: five}
	changed := clientop.Result{Code: contract.CodeConditionFailed, Outcome: clientop.NotWritten, Found: five}
	unknown, tooLarge := clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown}, clientop.NotExecuted(contract.CodeSetTooLarge)
	wrongClock := clientop.NotExecuted(contract.CodeWrongClock)
	exists := func(unconfirmed bool) exchange {
		set, _ := version.Siblings{}.Put(version.Clock{}, clientop.NotMinted(), version.Write{Data: []byte("5")})
		return exchange{-1, clientop.Result{Code: contract.CodeOK, Set: set, Found: five, Unconfirmed: unconfirmed}}
	}
	guessed := exchange{-1, clientop.Result{Code: contract.CodeOK, Incomplete: true}}
	incr, script := parse("incr k"), parse("incr k")
	script.Branches = true
	script.Apply = func(v clientop.GuardedValue, env exec.Env) (clientop.GuardedValue, exec.Reply) {
		if v.Exists() {
			return v, exec.Status("exists")
		}
		return incr.Apply(v, env)
	}
	for name, tt := range map[string]struct {
		command   exec.Command // of two jobs
		exchanges []exchange
		want      []string
	}{
		"jobs share a write":            {incr, []exchange{{2, written}}, []string{"6", "7"}},
		"a limit fails only its job":    {incr, []exchange{{2, tooLarge}, {1, tooLarge}, {1, written}}, []string{"set_too_large", "6"}},
		"so does a wrong clock":         {incr, []exchange{{2, wrongClock}, {1, wrongClock}, {1, written}}, []string{"wrong_clock", "6"}},
		"no snapshot":                   {incr, []exchange{{2, clientop.Result{Code: contract.CodeOK}}}, []string{ErrReplyLost, ErrReplyLost}},
		"no retry after unknown":        {script, []exchange{read, {1, unknown}}, []string{"timeout", "timeout"}},
		"a pending write is confirmed":  {script, []exchange{read, {1, changed}, {0, written}}, []string{"exists", "exists"}},
		"a read is enough":              {script, []exchange{exists(false)}, []string{"exists", "exists"}},
		"a read is confirmed":           {script, []exchange{exists(true), {0, written}}, []string{"exists", "exists"}},
		"a confirmation fails":          {script, []exchange{exists(true), {0, unknown}}, []string{"timeout", "timeout"}},
		"a get needs no confirmation":   {parse("get k"), []exchange{exists(true)}, []string{"5", "5"}},
		"fallbacks cannot answer a get": {parse("get k"), []exchange{guessed}, []string{"quorum", "quorum"}},
		"fallbacks take a write":        {script, []exchange{guessed, {1, written}}, []string{"1", "exists"}},
		"the key is reserved":           {script, []exchange{read, {1, clientop.NotExecuted(contract.CodeConditionFailed)}, {1, written}}, []string{"1", "exists"}},
	} {
		t.Run(name, func(t *testing.T) {
			q, expected := NewOrdinaryQueue(Limits{Timeout: time.Second, MaxBytes: 100}, kvstore.NewKey("k"), newRandom()), &types.Snapshot{}
			var got []string
			done := func(r Result) { got = append(got, describeResult(r)) }
			q.Add(&Job{Command: tt.command, Done: done}, &Job{Command: tt.command, Done: done})
			for i, x := range tt.exchanges {
				r, _ := q.Next(func() core.Now { return core.Now{} })
				if r == nil || (r.Op == clientop.OpGet) != (x.steps < 0) {
					t.Fatalf("request %d is %+v", i, r)
				}
				if u := r.Update; u != nil && (len(u.Transaction.Steps) != x.steps || bytes.Equal(u.Transaction.Expected, expected.Digest()) != tt.command.Branches) {
					t.Fatalf("request %d is %+v", i, u.Transaction)
				}
				if q.Finish(core.Now{}, x.result); x.result.Found != nil {
					expected = x.result.Found
				}
			}
			if r, _ := q.Next(func() core.Now { return core.Now{} }); r != nil {
				t.Errorf("a further request is %+v", r)
			}
			if !slices.Equal(got, tt.want) {
				t.Errorf("the results are %q, want %q", got, tt.want)
			}
		})
	}
}

func describeResult(r Result) string {
	switch {
	case r.Code != contract.CodeOK:
		return r.Code.String()
	case r.Reply.Kind == exec.KindInteger:
		return strconv.FormatInt(r.Reply.Number, 10)
	}
	return string(r.Reply.Data)
}
