package nodestatus

import (
	"fmt"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
)

func TestCacheLimitsHaveTheNumbersOfTheSetting(t *testing.T) {
	for want, limits := range map[string]core.CacheLimits{
		"":                       {},
		"2=16MiB":                {2: 16 << 20},
		"0=1GiB":                 {kvstore.GuardedZero: 1 << 30},
		"0=1GiB,6=16MiB,15=2GiB": {6: 16 << 20, 15: 2 << 30, kvstore.GuardedZero: 1 << 30},
	} {
		if got := cacheLimitSetting(limits.String()); got != want {
			t.Errorf("the limits %q are shown as %q, want %q", limits.String(), got, want)
		}
	}
}

func TestNoteAboutOrderWaitsNamesDatabase0(t *testing.T) {
	var notes noteList
	notes.addRedisOrderWaits([]RedisOrderWait{{Database: int(kvstore.GuardedZero), Commands: 9, Waited: 8}})
	if got := fmt.Sprint(notes); !strings.Contains(got, "8 of 9 Redis commands in database 0 waited") {
		t.Errorf("the notes are %s", got)
	}
}
