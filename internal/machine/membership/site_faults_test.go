package membership_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/membership/operator"
	"github.com/dynamo-kv/dynamo/internal/model/core"
)

// tiedClocks is the scenario tied-clocks: the time server of us is 30 s ahead. No node may trust its clock.
func tiedClocks(t *testing.T) string {
	w, eu, us := divided(t)
	for i, n := range us {
		n.ahead = 30 * time.Second
		n.restart(t)
		w.run(10 * time.Second)
		if i < 2 && n.view.Clock.Tied {
			return fmt.Sprintf("%d of 6 clocks make a tie", i+1)
		}
	}
	for _, n := range w.nodes {
		if c := n.view.Clock; c.State != core.ClockWrong || !c.Tied {
			return fmt.Sprintf("the clock of %s is %+v", n.cfg.Self, c)
		}
	}
	eu[2].crash()
	w.run(time.Minute)
	if !eu[0].view.Clock.Tied {
		return "eu refuses all TTLs while one of its nodes is down"
	}
	return ""
}
