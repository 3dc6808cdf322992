package busiest

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/server/top"
)

// example returns a report whose names try to send commands to the terminal.
func example() *top.Report {
	key := top.Key{Kind: top.KindKey, Text: "a\x1b[2J\n"}
	client := top.Client{Interface: top.Redis, Address: "10.0.0.7", User: "shop", Name: "\u202e"}
	load := top.Load{Requests: 60_000, Bytes: 3 << 30, Size: 3_600_000}
	hidden := top.Key{Kind: top.KindGuarded, Database: kvstore.GuardedZero, Hidden: true}
	clients := slices.Repeat([]top.BusyClient{{Client: client, Load: load}}, 10)
	return &top.Report{
		Seconds: 60, Requests: 120_000, Bytes: 4 << 30,
		Nodes: []top.Node{
			{ID: "n3", Error: "no answer\a"},
			{ID: "n1", Requests: 120_000, Bytes: 4 << 30, Slow: 2, Sync: 41.52, Read: 0.6, Background: []string{"backup", "compaction"}},
		},
		KeysByRequests:    []top.BusyKey{{Key: key, Load: load}},
		KeysByBytes:       []top.BusyKey{{Key: hidden, Load: load}},
		ClientsByRequests: clients, ClientsByBytes: clients,
		Slow: []top.SlowRequest{
			{Node: "n1", Age: 3, Took: 1500, Operation: "SET", Key: key, Client: client, Error: "timeout", WaitedFor: "the peer n3"},
			{Node: "n1", Age: 9, Took: 500, WaitedFor: "the disk of n1"},
			{Node: "n1", Age: 600, Took: 9000, WaitedFor: "a held key"},
		},
	}
}

func TestPages(t *testing.T) {
	got := strings.Join(view{Report: example(), rows: 1}.lines(), "\n")
	want := `Last 60 s: 120,000 requests (2,000/s), 4.0 GiB (68.3 MiB/s)
n3 is missing: no answer\a
2 requests took 10 ms or more; 'dynamo top --slow' shows why

NODE   DISK SYNC   DISK READ    REQUESTS       BYTES        SLOW  BACKGROUND WORK
n1       41.5 ms     0.60 ms     120,000     4.0 GiB           2  backup, compaction

KEYS BY REQUESTS       REQUESTS       BYTES        SIZE  KEY
██████······  50.0%      60,000     3.0 GiB     3.4 MiB  a\x1b[2J\n

KEYS BY BYTES          REQUESTS       BYTES        SIZE  KEY
█████████···  75.0%      60,000     3.0 GiB     3.4 MiB  (hidden) (guarded, db 0)

CLIENTS BY REQUESTS    REQUESTS       BYTES   INTERFACE  CLIENT
██████······  50.0%      60,000     3.0 GiB       redis  shop@10.0.0.7 (\u202e)

CLIENTS BY BYTES       REQUESTS       BYTES   INTERFACE  CLIENT
█████████···  75.0%      60,000     3.0 GiB       redis  shop@10.0.0.7 (\u202e)`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}

	got = strings.Join(view{Report: example(), rows: 1, slow: true}.lines(), "\n")
	want = `
TIME OF THE SLOWEST    REQUESTS  WAITED FOR
█████████···  75.0%           1  the peer n3

      TOOK  AGO  NODE  WAITED FOR   OPERATION            SIZE  KEY         CLIENT
    1.50 s  3s   n1    the peer n3  SET (timeout)         0 B  a\x1b[2J\n  redis shop@10.0.0.7 (\u202e)`
	if !strings.HasSuffix(got, want) {
		t.Errorf("got\n%s\nwant at its end\n%s", got, want)
	}
}

// Each page fits the screen with all its tables, and a failure does not end the command.
func TestRefresh(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		var out strings.Builder
		cmd := new(cobra.Command)
		cmd.SetContext(ctx)
		cmd.SetOut(&out)
		fetches := 0
		err := refresh(cmd, view{Report: example(), rows: 10}, func(context.Context) (*top.Report, nodehttp.Answer, error) {
			fetches++
			if fetches == 1 {
				return nil, nodehttp.Answer{}, errors.New("the node restarts")
			}
			interrupt()
			return example(), nodehttp.Answer{}, nil
		})
		pages := strings.Split(out.String(), beginPage)[1:]
		if err != nil || len(pages) != 3 {
			t.Fatalf("%v after %d pages", err, len(pages))
		}
		for i, page := range pages {
			fits := strings.Count(page, "\n") < 24 && strings.Contains(page, "CLIENTS BY BYTES")
			if isOld := strings.Contains(page, "out of date: the node restarts"); !fits || isOld != (i == 1) {
				t.Errorf("page %d: %q", i, page)
			}
		}
	})
}
