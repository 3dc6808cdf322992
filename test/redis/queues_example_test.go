package redis

import (
	"os"
	"os/exec"
	"testing"
)

// TestQueueExample runs the program that the guide names.
func TestQueueExample(t *testing.T) {
	compareWithRedis(t, nil, func(t *testing.T, addrs []string) {
		example := exec.CommandContext(t.Context(), "python3", "../../examples/jobs/main.py", "redis://"+addrs[0], "redis://"+addrs[1])
		const want = "the first worker takes the mail to ada and dies\nthe second worker has sent the mails to ada, bob, cy\n"
		if got := run(t, example, "PYTHONPATH="+os.Getenv("REDIS_QUEUES")+"/python"); got != want {
			t.Errorf("the example prints %q; want %q", got, want)
		}
	})
}
