package doctor

import (
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/machine/guarded"
	"github.com/dynamo-kv/dynamo/internal/machine/membership/stored"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/ring"
)

// checkGuarded checks the record of a guarded key, and adds it to the report.
func (c *checker) checkGuarded(key kvstore.GuardedKey, value []byte) error {
	promised, accepted, v, err := guarded.Inspect(value)
	switch {
	case err != nil:
		return err
	case key.Database() < 1 || key.Database() > kvstore.MaxDatabase:
		return errors.New("its database is not one for guarded keys")
	case ring.Hash(key.Bytes()) != key.Position():
		return errors.New("its position does not match the hash of its key")
	case accepted > promised:
		return fmt.Errorf("it has accepted the ballot %d, but promised only %d", accepted, promised)
	}
	g := &c.report.Guarded
	g.Bytes += uint64(len(key.Data()) + len(value))
	if v.Exists() {
		g.Keys++
	} else {
		g.Deleted++
	}
	return nil
}

// reportGuard adds the guard to the report. It is stored before any vote, so a store with votes must have it.
func (c *checker) reportGuard() {
	g := &c.report.Guarded
	if guard := c.stored.Guard.Guard; guard != nil {
		g.Guard, g.Changing = guard.Name.String(), guard.IsChanging()
	}
	if g.Keys+g.Deleted > 0 && !c.controlRecords[stored.GuardRecord] {
		c.add(Damage{Record: controlRecordName(stored.GuardRecord), What: "it is missing, although the node has guarded keys", Cost: CostStore})
	}
}
