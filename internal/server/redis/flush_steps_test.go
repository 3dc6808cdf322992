package redis

import (
	"fmt"
	"io"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
	"github.com/dynamo-kv/dynamo/internal/model/telemetry"
	"github.com/dynamo-kv/dynamo/internal/model/types"
	"github.com/dynamo-kv/dynamo/internal/server/runner"
)

// withLayout is a stepper whose node has a layout, which lists need.
type withLayout struct {
	*stepper
	layout *ring.Layout
}

func (b withLayout) Status() telemetry.ClusterStatus {
	s := b.stepper.Status()
	s.Layouts = core.LayoutState{Live: []*ring.Layout{b.layout}, Phase: core.PhaseDone}
	return s
}

func TestFlushDeletesTheKeysOfAllPages(t *testing.T) {
	layout, err := ring.Form(1, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	const list = "guarded_list "
	withStepper(t, func(b *stepper) {
		b.wantWaiting(0)
		b.server.Backend = withLayout{b, layout}
		b.send("SELECT 2")
		b.wantReply("+OK")
		b.send("FLUSHDB")
		for _, name := range []string{"first", "second"} {
			key := kvstore.NewGuardedKey(2, kvstore.NewKey(name))
			b.answer(list, clientop.Result{Code: contract.CodeOK, GuardedPage: &clientop.GuardedPage{Items: []clientop.GuardedItem{{Key: key}}, Through: key}})
			b.answer(list, clientop.Result{Code: contract.CodeTimeout}) // this ends the page
			b.answer("guarded_write "+name, clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Guarded: &clientop.GuardedValue{}})
		}
		b.answer(list, clientop.Result{Code: contract.CodeOK, GuardedPage: &clientop.GuardedPage{Done: true}})
		b.wantReply("+OK")
	})
}

func TestFlushOfDatabase1WaitsForTheAgreement(t *testing.T) {
	withOnePartition(t, func(b *stepper) {
		b.server.Runner = runner.New(runner.Options{Backend: b, Agreed: func() core.Format { return core.FormatFromRedis - 1 }})
		b.ask("SELECT 1", "+OK")
		b.ask("FLUSHDB", "-UNSUPPORTED "+errWritersUnknown.Error())
	})
}

// A lock can be taken between the list and the delete of its key.
func TestFlushOfDatabase1ReportsAValueThatHasChangedItsWriter(t *testing.T) {
	for want, found := range map[string]clientop.GuardedValue{
		"-UNSUPPORTED " + errOtherValues.Error(): {Type: types.Value, Version: 2},
		"+OK":                                    {},
	} {
		withOnePartition(t, func(b *stepper) {
			b.ask("SELECT 1", "+OK")
			b.send("FLUSHDB")
			item := clientop.GuardedItem{Key: kvstore.NewGuardedKey(1, kvstore.NewKey("k")), Value: clientop.GuardedValue{FromRedis: true}}
			b.answer("guarded_list ", clientop.Result{Code: contract.CodeOK, GuardedPage: &clientop.GuardedPage{Items: []clientop.GuardedItem{item}, Done: true}})
			b.answer("guarded_write k", clientop.Result{Code: contract.CodeConditionFailed, Guarded: &found})
			b.wantReply(want)
		})
	}
}

func TestScanFailsIfATypeCannotBeRead(t *testing.T) {
	withOnePartition(t, func(b *stepper) {
		b.send("SELECT 2")
		b.wantReply("+OK")
		b.send("SCAN 0 TYPE string")
		items := []clientop.GuardedItem{{Key: kvstore.NewGuardedKey(2, kvstore.NewKey("k"))}}
		b.answer("guarded_list ", clientop.Result{Code: contract.CodeOK, GuardedPage: &clientop.GuardedPage{Items: items, Done: true}})
		b.answer("guarded_get k", clientop.Result{Code: contract.CodeTimeout})
		b.wantReply("-LOADING timeout: a majority of the owners has not answered in time")
	})
}

// A small value may need the space that the delete of a later, larger one frees.
func TestFlushReturnsToKeysThatLackedSpace(t *testing.T) {
	layout, err := ring.Form(1, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	const list = "guarded_list "
	deleted := clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written, Guarded: &clientop.GuardedValue{}}
	withStepper(t, func(b *stepper) {
		page := func(name string, isLast bool, result clientop.Result) {
			key := kvstore.NewGuardedKey(2, kvstore.NewKey(name))
			b.answer(list, clientop.Result{Code: contract.CodeOK, GuardedPage: &clientop.GuardedPage{Items: []clientop.GuardedItem{{Key: key}}, Through: key, Done: isLast}})
			if !isLast {
				b.answer(list, clientop.Result{Code: contract.CodeTimeout}) // this ends the page
			}
			b.answer("guarded_write "+name, result)
		}
		b.wantWaiting(0)
		b.server.Backend = withLayout{b, layout}
		b.ask("SELECT 2", "+OK")
		b.send("FLUSHDB")
		page("small", false, clientop.Result{Code: contract.CodeStorageFull})
		b.wantWaiting(0)
		time.Sleep(flushPause) // in the bubble
		page("large", true, deleted)
		b.wantWaiting(0)
		time.Sleep(flushPause)
		page("small", true, deleted)
		b.wantReply("+OK")
	})
}

// Calls that arrive during a flush share the next one, and get its result.
func TestRepeatedFlushesShareOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const retries = 10
		var q flushQueue
		var flushes atomic.Int64
		outcomes, replies := make(chan error), make(chan error, 1+retries)
		flush := func() error {
			flushes.Add(1)
			return <-outcomes
		}
		want := func(begun int64, answered int) {
			t.Helper()
			synctest.Wait()
			if flushes.Load() != begun || len(replies) != answered {
				t.Fatalf("%d flushes have begun, and %d calls have ended; want %d and %d", flushes.Load(), len(replies), begun, answered)
			}
		}
		for range 1 + retries {
			go func() { replies <- q.share(flush) }()
			want(1, 0)
		}
		outcomes <- nil
		want(2, 1)
		outcomes <- io.EOF
		want(2, 1+retries)
		for i := range 1 + retries {
			if err := <-replies; (err == nil) != (i == 0) {
				t.Errorf("call %d ends with %v", i, err)
			}
		}
		if err := q.share(func() error { return nil }); err != nil {
			t.Errorf("a later call ends with %v", err)
		}
	})
}

func TestCloseEndsThePauseOfFlush(t *testing.T) {
	withOnePartition(t, func(b *stepper) {
		b.ask("SELECT 2", "+OK")
		b.send("FLUSHDB")
		b.answer("guarded_list ", clientop.Result{Code: contract.CodeTimeout})
		b.wantWaiting(0) // the pause has begun
		began := time.Now()
		b.server.Close()
		b.wantReply(fmt.Sprintf("-ERR FLUSHDB has not deleted all keys (%v); send it again", contract.CodeStopped.Info().Err))
		if took := time.Since(began); took > 0 {
			b.t.Errorf("FLUSHDB has gone on for %v", took)
		}
	})
}

// withOnePartition is withStepper for a node whose layout has one partition.
func withOnePartition(t *testing.T, test func(*stepper)) {
	t.Helper()
	layout, err := ring.Form(1, 1, []ring.Member{{ID: "n1", Weight: 1}})
	if err != nil {
		t.Fatal(err)
	}
	withStepper(t, func(b *stepper) {
		b.wantWaiting(0)
		b.server.Backend = withLayout{b, layout}
		test(b)
	})
}
