package serve

import (
	"runtime/debug"
	"testing"

	"github.com/dynamo-kv/dynamo"
)

// A node warns if its settings differ from those of its cluster.
func TestClusterMismatch(t *testing.T) {
	config := dynamo.DefaultConfig()
	config.N, config.Partitions = 5, 64
	for of, want := range map[[2]int]string{
		{5, 64}:   "",
		{3, 64}:   "n is 5 on this node and 3 in the cluster; the cluster keeps its value; set the same on this node",
		{3, 1024}: "n is 5 on this node and 3 in the cluster, partitions is 64 on this node and 1024 in the cluster; the cluster keeps its value; set the same on this node",
	} {
		if got := clusterMismatch(dynamo.Layout{Replicas: of[0], Partitions: of[1]}, config); got != want {
			t.Errorf("%v: %q, want %q", of, got, want)
		}
	}
}

func TestGoRunRepeatsTheBuild(t *testing.T) {
	build := []debug.BuildSetting{{Key: "-tags", Value: "untested_go_version"}, {Key: "CGO_ENABLED", Value: "0"}}
	for system, want := range map[string]string{
		"darwin":  "CGO_ENABLED=0 go run -tags untested_go_version ./cmd/dynamo",
		"windows": "go run -tags untested_go_version ./cmd/dynamo",
	} {
		if got := goRun(build, system); got != want {
			t.Errorf("%s: %q, want %q", system, got, want)
		}
	}
}
