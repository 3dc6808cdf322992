package backup

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

const (
	// partialAdvice ends the error of a partition that cannot be read completely.
	partialAdvice = "too many owners are down or refilling their disks; use --partial to save the keys that can be read"
	// maxNamedGaps limits the partitions that a warning names.
	maxNamedGaps = 64
)

// gaps has the partitions that were read from too few filled owners. It is safe for concurrent use.
type gaps struct {
	mu         sync.Mutex // guards partitions
	partitions []ring.Partition
}

func (g *gaps) add(p ring.Partition) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.partitions = append(g.partitions, p)
}

// advise adds partialAdvice to the error of a node that lacks a quorum.
func (t *taking) advise(err error) error {
	if a, ok := errors.AsType[*answerError](err); ok && a.code == contract.CodeQuorum.String() && !t.Nodes.Partial {
		return fmt.Errorf("%w; %s", err, partialAdvice)
	}
	return err
}

// acceptGap notes that a node has read a partition from too few filled owners, or returns an error if the user has not allowed that.
func (t *taking) acceptGap(addr string, p *piece) error {
	if !t.Nodes.Partial { // a node of release 0.9 sends such answers unasked
		return &answerError{addr, contract.CodeQuorum.String(), partialAdvice}
	}
	if !p.partial {
		t.gaps.add(p.partition)
	}
	p.partial = true
	return nil
}

// reportGaps tells the user which partitions may lack keys, and which nodes may have these keys. All workers have ended.
func (t *taking) reportGaps() {
	all := t.gaps.partitions
	if len(all) == 0 {
		return
	}
	slices.Sort(all)
	names := strings.Trim(fmt.Sprint(all[:min(len(all), maxNamedGaps)]), "[]")
	if more := len(all) - maxNamedGaps; more > 0 {
		names += fmt.Sprintf(" and %d more", more)
	}
	parts := []string{
		fmt.Sprintf("warning: the %s may lack keys or have old values in %d of %d partitions (%s)", t.name, len(all), t.Status.Layout.Partitions, names),
	}
	for _, m := range t.Status.Members {
		switch {
		case m.Partitions == 0:
		case m.Status != "alive":
			parts = append(parts, m.ID+" is down")
		case m.Refill != nil:
			parts = append(parts, m.ID+" is refilling its disk")
		}
	}
	t.Nodes.tell(strings.Join(parts, "; "))
}
