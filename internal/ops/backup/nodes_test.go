package backup

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

func TestNodesOfOneDatacentre(t *testing.T) {
	members := []nodestatus.Member{
		{ID: "n1", Address: "a1", Datacentre: "eu", Partitions: 8},
		{ID: "n2", Address: "a2", Datacentre: "eu", Partitions: 8},
		{ID: "n3", Address: "a3", Datacentre: "us", Partitions: 8},
		{ID: "n4", Address: "a4", Datacentre: "eu", Partitions: 8, UsesDatacentre: "us"},
	}
	for _, tt := range []struct {
		name, node string
		replicas   int
		datacentre string
		addrs      []string
	}{
		{"own replicas", "n1", 2, "eu", []string{"asked", "a2"}},
		{"the node moves", "n4", 2, "us", []string{"asked", "a3"}},
		{"shared replicas", "n1", 4, "", []string{"asked", "a2", "a3", "a4"}},
	} {
		st := &nodestatus.Status{Node: tt.node, Members: members, Layout: nodestatus.Layout{Partitions: 8, Replicas: tt.replicas}}
		nodes := NewNodes(st, "asked", nodehttp.Options{}, nil)
		var addrs []string
		for _, n := range nodes.all {
			addrs = append(addrs, n.addr)
		}
		if nodes.datacentre != tt.datacentre || !slices.Equal(addrs, tt.addrs) {
			t.Errorf("%s: the command uses %q in %q; want %q in %q", tt.name, addrs, nodes.datacentre, tt.addrs, tt.datacentre)
		}
	}
}

func TestBackupResumesInItsDatacentre(t *testing.T) {
	codec := NewCodec(maxSectionBytes)
	for began, allowed := range map[string]bool{"eu": true, "us": false, "": true} {
		path := filepath.Join(t.TempDir(), "full")
		if err := os.WriteFile(path, codec.encodeHead(&Head{ID: "1", Partitions: 1, Datacentre: began}, formatValues), 0o600); err != nil {
			t.Fatal(err)
		}
		_, f, err := openTarget(codec, path, &Head{Partitions: 1, Datacentre: "eu"}, true, nil)
		if err == nil {
			err = f.Close()
		}
		if (err == nil) != allowed {
			t.Errorf("a backup of %q continues in eu with %v", began, err)
		}
	}
}
