package sim

// redisRun does nothing in browsers. The laboratory has no clients of Redis, and Lua would make its page too large.
type redisRun struct{}

func newRedisRun(*world, guardedSender, *RedisStats) *redisRun { return nil }

func (*redisRun) replaceKeys()     {}
func (*redisRun) startBurst(Burst) {}
func (*redisRun) checkEnd()        {}
