package redis_test

import (
	"testing"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/internal/testkit/leaks"
)

func TestMain(m *testing.M) { leaks.Main(m) }

// ordinaryKeys makes database 0 mean the ordinary keys, for tests that are about them.
func ordinaryKeys(c *dynamo.Config) { c.RedisDatabase0 = dynamo.RedisDatabase0Ordinary }
