package rules

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/dynamo-kv/dynamo/internal/model/id"
)

const (
	mib         = 1 << 20
	smallBudget = 40 * mib
)

// fill reserves requests of a size, each for another session, until one is refused. It returns the bytes that m then holds.
func fill(m *Memory, size int64) int64 {
	for ok := true; ok; {
		ok = m.Reserve(0, size)
	}
	return m.Held()
}

func TestInterfacesShareTheBudget(t *testing.T) {
	b := NewBudget(smallBudget)
	for i, want := range []int64{20 * mib, 10 * mib, mib, mib} {
		m := b.NewMemory(MaxHeldBytes)
		if m.IsShort(0) {
			t.Errorf("interface %d is short before it has any memory", i)
		}
		if held := fill(m, mib); held != want || !m.IsShort(0) {
			t.Errorf("interface %d gets %d bytes, and is short: %t; want %d", i, held, m.IsShort(0), want)
		}
		if !m.Reserve(0, SmallBytes) {
			t.Errorf("interface %d refuses a small request", i)
		}
		m.Release(SmallBytes)
	}
	fill(b.NewMemory(MaxHeldBytes), SmallBytes)
	if total := b.held.Load(); total != smallBudget {
		t.Errorf("small requests stop at %d bytes; want the whole budget", total)
	}
}

func TestLargeBudgetKeepsTheLimitOfEachInterface(t *testing.T) {
	for _, size := range []int64{0, 4 << 30} {
		b := NewBudget(size)
		for range 7 {
			m := b.NewMemory(MaxHeldBytes)
			if m.IsShort(96*mib*2) || !m.IsShort(96*mib*2+1) || m.MaxRequest() != 128*mib {
				t.Errorf("a budget of %d bytes changes the share of a session", size)
			}
			if held := fill(m, mib); held != MaxHeldBytes {
				t.Errorf("with a budget of %d bytes an interface gets %d", size, held)
			}
		}
	}
}

func TestOneRequestMayExceedTheBudget(t *testing.T) {
	b := NewBudget(16 * mib)
	fill(b.NewMemory(MaxHeldBytes), mib)
	m := b.NewMemory(MaxHeldBytes)
	for has := int64(0); has < id.MaxSetBytes; has += mib {
		if !m.Grow(has, has, mib) {
			t.Fatalf("the only request stops at %d bytes", has)
		}
	}
	if m.MaxRequest() <= id.MaxSetBytes || m.Reserve(0, mib) {
		t.Errorf("a request may have %d bytes, and two have %d", m.MaxRequest(), m.Held())
	}
}

func TestAwaitGetsWhatAnotherInterfaceReleases(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := NewBudget(smallBudget)
		other, m := b.NewMemory(MaxHeldBytes), b.NewMemory(MaxHeldBytes)
		fill(other, mib)
		held := fill(m, mib)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if m.Await(ctx, 5*mib) || m.Held() != held {
			t.Fatalf("a wait without free memory has left %d bytes; want %d", m.Held(), held)
		}
		got := make(chan bool, 1)
		go func() { got <- m.Await(t.Context(), 5*mib) }()
		synctest.Wait()
		other.Release(4 * mib)
		synctest.Wait()
		if len(got) > 0 || m.Reserve(0, mib) {
			t.Error("the wait has ended too early, or a later request has passed it")
		}
		other.Release(mib)
		if !<-got || m.Held() != held+5*mib {
			t.Errorf("after the wait the interface has %d bytes", m.Held())
		}
	})
}
