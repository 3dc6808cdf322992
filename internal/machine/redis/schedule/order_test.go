package schedule

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func TestWhichCommandsWait(t *testing.T) {
	read := func(key string) Scope { return Scope{Policy: Ordinary, Key: kvstore.NewKey(key)} }
	write := func(key string) Scope { return Scope{Policy: Ordinary, Key: kvstore.NewKey(key), Writes: true} }
	readMany := Scope{Policy: Ordinary, ManyKeys: true}
	writeMany := Scope{Policy: Ordinary, ManyKeys: true, Writes: true}
	inOrder, byKey, alone := Scope{Policy: InOrder}, Scope{Policy: ByKey}, Scope{Policy: Alone}
	for i, tt := range []struct {
		earlier, later Scope
		waits          bool
	}{
		{read("a"), read("a"), false},
		{read("a"), write("a"), true},
		{write("a"), read("a"), true},
		{write("a"), write("b"), false},
		{read("a"), readMany, false},
		{write("a"), readMany, true},
		{readMany, write("a"), true},
		{writeMany, read("a"), true},
		{read("a"), inOrder, true},
		{inOrder, read("a"), true},
		{inOrder, inOrder, false},
		{byKey, byKey, false},
		{inOrder, byKey, true},
		{alone, alone, true},
		{alone, Scope{}, false},
		{Scope{}, alone, false},
	} {
		p := NewPipelines(nil, noUser).New(nil)
		p.Begin(tt.earlier)
		hasBegun := p.Begin(tt.later)
		if hasBegun == tt.waits {
			t.Errorf("case %d: the later command has begun: %v", i, hasBegun)
		}
		p.End(tt.earlier)
		if !hasBegun && !p.Begin(tt.later) {
			t.Errorf("case %d: the later command still waits when the earlier one has ended", i)
		}
		p.End(tt.later)
		if p.commands.all.commands != 0 || len(p.commands.byKey) != 0 {
			t.Errorf("case %d: the pipeline still counts %+v", i, p.commands)
		}
	}
}

// pipelineDriver drives a Pipeline whose jobs are named after their keys, which have one letter each, and a number.
type pipelineDriver struct {
	*Pipeline
	t     *testing.T
	jobs  map[string]*Job
	names map[*Job]string
}

func newPipelineDriver(t *testing.T, policy Policy, names string) *pipelineDriver {
	d := &pipelineDriver{t: t, jobs: map[string]*Job{}, names: map[*Job]string{}}
	d.Pipeline = NewPipelines(NewScheduler(Limits{}, newRandom()), noUser).New(func(j *Job) { d.Finish(j) })
	for name := range strings.FieldsSeq(names) {
		var keys [][]byte
		for _, letter := range []byte(strings.TrimRight(name, "0123456789")) {
			keys = append(keys, []byte{letter})
		}
		j := &Job{Command: exec.OnKeys(keys, nil), Database: 1, Done: func(Result) {}}
		d.jobs[name] = j
		d.names[j] = name
		d.Begin(Scope{Policy: policy})
		d.Add(j)
	}
	return d
}

// end ends some jobs with a reply.
func (d *pipelineDriver) end(names string, reply exec.Reply) {
	for name := range strings.FieldsSeq(names) {
		d.jobs[name].End(Result{Reply: reply, Result: clientop.NotExecuted(contract.CodeOK)})
	}
}

func (d *pipelineDriver) want(what string, jobs []*Job, want string) {
	d.t.Helper()
	var names []string
	for _, j := range jobs {
		names = append(names, d.names[j])
	}
	if got := strings.Join(names, " "); got != want {
		d.t.Fatalf("%s %q; want %q", what, got, want)
	}
}

// wantStarts ends some jobs, and checks which ones start then.
func (d *pipelineDriver) wantStarts(ended, started string) {
	d.t.Helper()
	d.end(ended, exec.Status("OK"))
	d.want("after "+ended+", the pipeline starts", d.Next(0, false), started)
}

func TestJobsInOrder(t *testing.T) {
	d := newPipelineDriver(t, InOrder, "a1 a2 b1 a3")
	d.wantStarts("", "a1 a2")
	d.wantStarts("a1", "")
	d.end("a2", exec.Status("OK"))
	d.want("while replies wait, the pipeline starts", d.Next(0, true), "")
	d.wantStarts("", "b1")
	d.wantStarts("b1", "a3")
}

func TestJobsByKey(t *testing.T) {
	d := newPipelineDriver(t, ByKey, "a1 b1 a2 ab1 ba2 c1 b2 ab3")
	d.wantStarts("", "a1 a2 b1 c1")
	d.wantStarts("a1 a2", "")
	d.wantStarts("b1", "ab1 ba2") // ab3 must not overtake b2
	d.wantStarts("ab1 ba2", "b2")
	d.wantStarts("b2", "ab3")
	d.wantStarts("ab3 c1", "")
	if len(d.byKey)+len(d.open)+d.runningLanes > 0 {
		t.Errorf("the pipeline has %d lanes and %d jobs left", len(d.byKey), len(d.open))
	}
}

func TestScriptWithUndeclaredKeyWaitsForAllEarlierJobs(t *testing.T) {
	d := newPipelineDriver(t, ByKey, "b1 a1 a2 c1")
	d.wantStarts("", "b1 a1 a2 c1")
	d.end("a1", exec.Unread([][]byte{[]byte("b")}))
	d.end("a2", exec.Unread(nil))
	d.wantStarts("", "")
	d.wantStarts("b1", "a1")
	d.wantStarts("a1", "a2")
}

func TestEndedConnectionStartsNoFurtherJob(t *testing.T) {
	for _, policy := range []Policy{InOrder, ByKey} {
		d := newPipelineDriver(t, policy, "a1 ab1 b1")
		d.wantStarts("", "a1")
		d.want("the waiting jobs are", d.TakeWaiting(), "ab1 b1")
		d.wantStarts("a1", "")
	}
}
