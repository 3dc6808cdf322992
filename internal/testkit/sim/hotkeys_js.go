package sim

import "time"

func (*redisRun) startHotClients(time.Duration) {}
