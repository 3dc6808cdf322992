package redis

import (
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
)

// A command that finds nothing to do is answered only when W nodes store what it has read.
func TestCommandWithoutAWriteConfirmsItsRead(t *testing.T) {
	missing, lasting, expiring := clientop.Result{Code: contract.CodeNotFound}, withValue("v", 0), withValue("v", now()+int64(time.Hour))
	for command, c := range map[string]struct {
		read  clientop.Result
		reply string
	}{
		"GETDEL k":        {missing, "$-1"},
		"EXPIRE k -1":     {missing, ":0"},
		"RENAME k new":    {missing, "-ERR no such key"},
		"PERSIST k":       {lasting, ":0"},
		"GETEX k PERSIST": {lasting, "v"},
		"EXPIRE k 10 NX":  {expiring, ":0"},
	} {
		t.Run(command, func(t *testing.T) {
			withStepper(t, func(b *stepper) {
				b.send(command)
				b.answer("get k", c.read)
				b.wantReply(c.reply)

				c.read.Unconfirmed = true
				b.send(command)
				b.answer("get k", c.read)
				b.answer("update k", clientop.Result{Code: contract.CodeOK, Outcome: clientop.Written})
				b.wantReply(c.reply)

				b.send(command)
				b.answer("get k", c.read)
				b.answer("update k", clientop.Result{Code: contract.CodeTimeout, Outcome: clientop.Unknown})
				b.wantReply("-ERR timeout")
			})
		})
	}
}

func TestOnlyReadsOfWritesAreConfirmed(t *testing.T) {
	withStepper(t, func(b *stepper) {
		for command, want := range map[string]bool{"GET k": false, "GETDEL k": true} {
			b.send(command)
			q := <-b.waiting
			if q.Options.ForWrite != want {
				t.Errorf("%s reads with %+v", command, q.Options)
			}
			b.waiting <- q
			b.answer("get k", clientop.Result{Code: contract.CodeNotFound})
			b.wantReply("$-1")
		}
	})
}

func TestCommandThatWritesNeedsNoConfirmation(t *testing.T) {
	withStepper(t, func(b *stepper) {
		read := withValue("v", 0)
		read.Unconfirmed = true
		b.send("GETDEL k")
		b.answer("get k", read)
		b.answer("delete k", withValue("v", 0))
		b.wantReply("v")
	})
}

// Fallbacks cannot know that a key is missing, so a command that would only say so fails.
func TestCommandFailsIfOnlyFallbacksLackItsKey(t *testing.T) {
	withStepper(t, func(b *stepper) {
		for _, command := range []string{"GETDEL k", "RENAME k new", "PERSIST k"} {
			b.send(command)
			b.answer("get k", clientop.Result{Code: contract.CodeNotFound, Incomplete: true, Acknowledged: 2, Fallbacks: 2, Required: 2})
			b.wantReply("-CLUSTERDOWN quorum: no owner")
		}
	})
}
