package redis

import (
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"testing"
)

var envoy = application{
	start: startEnvoy,
	want:  []string{"a new user: map[200:100 429:200]", "the user of the first round: map[429:12]"},
}

// startEnvoy starts two instances of Envoy's rate limit service, which share a limit of 100 requests per user.
func startEnvoy(t *testing.T, redisAddr string) scenario {
	folder := t.TempDir()
	limits, err := os.ReadFile("applications/envoy.yaml")
	must(t, err)
	must(t, os.Mkdir(filepath.Join(folder, "config"), 0o700))
	must(t, os.WriteFile(filepath.Join(folder, "config", "limits.yaml"), limits, 0o600))

	var services []string
	for range 2 {
		env := []string{"REDIS_SOCKET_TYPE=tcp", "REDIS_URL=" + redisAddr, "RUNTIME_ROOT=" + folder, "RUNTIME_WATCH_ROOT=false", "USE_STATSD=false"}
		addrs := freeAddrs(t, 3)
		for i, prefix := range []string{"", "DEBUG_", "GRPC_"} {
			host, port, err := net.SplitHostPort(addrs[i])
			must(t, err)
			env = append(env, prefix+"HOST="+host, prefix+"PORT="+port)
		}
		awaitListener(t, startServer(t, "Envoy", serverCommand(t, env, installed("ratelimit"))), addrs[0])
		services = append(services, "http://"+addrs[0]+"/json")
	}
	return func(round string) []string {
		// The service answers 400 for the first command on each connection that a kill has closed.
		await(t, "the services have reconnected", func() error {
			if statuses := askEnvoy(t, services, "probe", 60); statuses[http.StatusBadRequest] > 0 {
				return fmt.Errorf("they answer %v", statuses)
			}
			return nil
		})
		return []string{
			fmt.Sprint("a new user: ", askEnvoy(t, services, round, 300)),
			fmt.Sprint("the user of the first round: ", askEnvoy(t, services, firstRound, 12)),
		}
	}
}

// askEnvoy sends concurrent requests of a user to all services, and counts the statuses of their responses.
func askEnvoy(t *testing.T, services []string, user string, requests int) map[int]int {
	b := newBrowser(t)
	body := fmt.Sprintf(`{"domain": "shop", "descriptors": [{"entries": [{"key": "user", "value": %q}]}]}`, user)
	return together(requests, func(i int) int { return b.post(services[i%len(services)], http.Header{}, body, nil) })
}
