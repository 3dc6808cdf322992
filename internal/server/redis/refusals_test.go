package redis

import (
	"strings"
	"testing"
)

func TestRefusalsSayWhereCommandsWork(t *testing.T) {
	k := newCatalogue()
	for name, cmd := range k.ordinary {
		if cmd.flags&refused == 0 || k.guarded[name].flags&refused != 0 || name == "flushdb" {
			continue
		}
		if strings.Count(cmd.about, useGuarded) != 1 || strings.Contains(cmd.about, notYet) {
			t.Errorf("database 1 has %s, but database 0 says: %s", name, cmd.about)
		}
		if settingHelps := k.local[name].flags&refused == 0; strings.Contains(cmd.about, orLocal) != settingHelps {
			t.Errorf("%s has the wrong advice about --redis-conditions: %s", name, cmd.about)
		}
	}
}
