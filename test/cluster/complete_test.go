//go:build long

package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net"
	"net/http"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	dynamov1 "github.com/dynamo-kv/dynamo/api/dynamo/v1"
	data "github.com/dynamo-kv/dynamo/store"
)

// TestAllKeysOrAnError runs each operation on all keys while one of five nodes is down, and then while three are down.
func TestAllKeysOrAnError(t *testing.T) {
	t.Parallel()
	nodes := startNodes(t, 5, "--engine", "memory")
	at, dir := nodes[0], t.TempDir()
	var lines strings.Builder
	for i := range 100 {
		fmt.Fprintf(&lines, `{"key":"user/%d","value":"v"}`+"\n"+`{"key":"inbox/%d","row":"1","value":"v"}`+"\n", i, i)
	}
	at.run(dir, "dynamo import <<'END'\n"+lines.String()+"END")
	at.run(dir, "dynamo put lock ann --guarded")

	nodes[4].kill()
	awaitDead(at, 1)
	for name, run := range operationsOnAllKeys(t, at) {
		if err := run(); err != nil {
			t.Errorf("with one node down, %s fails: %v", name, err)
		}
	}
	if out := at.run(dir, "dynamo backup whole.bak && dynamo export --prefix user/ | grep -c user/"); !strings.HasSuffix(out, "\n100\n") {
		t.Errorf("with one node down, the backup and the export say %s", out)
	}

	nodes[3].kill()
	nodes[2].kill()
	awaitDead(at, 3)
	for name, run := range operationsOnAllKeys(t, at) {
		if run() == nil {
			t.Errorf("with three nodes down, %s succeeds", name)
		}
	}
	for _, command := range []string{"backup", "export"} {
		// The command waits for the nodes, so it is ended when it has said why.
		waits := "mkfifo said; dynamo %s waits 2>said & pid=$!; grep -m1 'use --' said; kill $pid; wait $pid || echo failed"
		if out := at.run(t.TempDir(), fmt.Sprintf(waits, command+" --skip-guarded")); !strings.Contains(out, "use --partial") || !strings.HasSuffix(out, "failed\n") {
			t.Errorf("the %s says %s", command, out)
		}
		out := at.run(dir, fmt.Sprintf("dynamo %s rescued.%s --partial 2>&1", command, command))
		if !strings.Contains(out, "warning: the "+command+" may lack keys or have old values in ") || !strings.Contains(out, "n3 is down; n4 is down; n5 is down") {
			t.Errorf("the partial %s says %s", command, out)
		}
	}
	if out, err := at.try(dir, "dynamo backup --check rescued.backup"); err == nil {
		t.Errorf("the partial backup passes the check: %s", out)
	}
}

// awaitDead waits until a node takes a number of members for dead.
func awaitDead(p *process, want int) {
	p.t.Helper()
	until(p.t, "members to be dead", func() error {
		st, err := p.status()
		dead := 0
		for _, m := range st.Members {
			if m.Status == "dead" {
				dead++
			}
		}
		return errors.Join(err, unless(dead == want, "%d are dead", dead))
	})
}

// operationsOnAllKeys returns operations that each need all partitions. Those that delete select nothing that exists.
func operationsOnAllKeys(t *testing.T, at *process) map[string]func() error {
	t.Helper()
	ctx, c := t.Context(), newClient(t, at)
	conn, err := grpc.NewClient(at.Addr, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	all := map[string]func() error{
		"Go Keys":        func() error { return firstError(c.Keys(ctx, "")) },
		"Go Entries":     func() error { return firstError(c.Entries(ctx, "")) },
		"Go Collections": func() error { return firstError(c.Collections(ctx, "")) },
		"Go Range":       forEachInbox(func(name string) error { return firstError(c.Collection(name).Range(ctx, data.Range{})) }),
		"Go Count":       forEachInbox(func(name string) error { return errorOf(c.Collection(name).Count(ctx, data.Range{})) }),
		"Go DeleteRange": forEachInbox(func(name string) error {
			return errorOf(c.Collection(name).DeleteRange(ctx, data.Range{Prefix: "none"}, data.Sloppy()))
		}),
		"gRPC Delete": forEachInbox(func(name string) error {
			return errorOf(dynamov1.NewCollectionsClient(conn).Delete(ctx, &dynamov1.CollectionRequest{Collection: []byte(name), Prefix: []byte("none")}))
		}),
		"gRPC Keys": func() error {
			return followCursor(func(cursor string) (string, error) {
				page, err := dynamov1.NewListsClient(conn).Keys(ctx, &dynamov1.KeysRequest{Cursor: []byte(cursor)})
				return string(page.GetCursor()), err
			})
		},
		"HTTP keys":  func() error { return at.readPages(http.MethodGet, "/v1/keys?values") },
		"HTTP count": forEachInbox(func(name string) error { return at.readPages(http.MethodGet, "/v1/collections/"+name+"?from=0") }),
		"HTTP delete": forEachInbox(func(name string) error {
			return at.readPages(http.MethodDelete, "/v1/collections/"+name+"?prefix=none")
		}),
	}
	for _, command := range []string{
		"keys", "keys --count", "keys --sizes --all", "keys --guarded", "collections", "delete --prefix none", "delete --prefix none --quorum sloppy",
	} {
		all["dynamo "+command] = func() error { return errorOf(at.try("", "dynamo "+command)) }
	}
	for _, db := range []string{"100", "2"} {
		for _, command := range []string{"KEYS *", "DBSIZE", "SCAN"} {
			all[command+" in database "+db] = func() error { return at.readInRedis(db, command) }
		}
	}
	all["FLUSHDB"] = func() error { return at.readInRedis("2", "FLUSHDB") }
	return all
}

func errorOf[T any](_ T, err error) error { return err }

func firstError[T any](all iter.Seq2[T, error]) error {
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}

// forEachInbox returns an operation that does something with each collection, until that fails.
func forEachInbox(do func(name string) error) func() error {
	return func() (err error) {
		for i := 0; i < 100 && err == nil; i++ {
			err = do(fmt.Sprint("inbox/", i))
		}
		return err
	}
}

// followCursor reads pages until one fails or has no cursor.
func followCursor(page func(cursor string) (next string, err error)) error {
	cursor, err := page("")
	for cursor != "" && err == nil {
		cursor, err = page(cursor)
	}
	return err
}

// readPages reads all pages of a path that has a query.
func (p *process) readPages(method, path string) error {
	return followCursor(func(cursor string) (string, error) {
		if cursor != "" {
			cursor = "&cursor=" + cursor
		}
		a, err := p.do(method, path+cursor, nil)
		var page struct{ Cursor string }
		err = errors.Join(err, unless(a.Status == http.StatusOK, "%s", a.Body), json.Unmarshal(a.Body, &page))
		return page.Cursor, err
	})
}

// readInRedis runs a command in a Redis database. It repeats SCAN until that ends.
func (p *process) readInRedis(db, command string) error {
	return followCursor(func(cursor string) (string, error) {
		line := command
		if command == "SCAN" {
			line += " " + max(cursor, "0")
		}
		conn, err := new(net.Dialer).DialContext(p.t.Context(), "tcp", p.Addr)
		if err != nil {
			return "", err
		}
		defer func() { _ = conn.Close() }()
		_, sendErr := io.WriteString(conn, "PING\r\nSELECT "+db+"\r\n"+line+"\r\nQUIT\r\n")
		replies, err := io.ReadAll(conn)
		err = errors.Join(sendErr, err, unless(!strings.Contains(string(replies), "\n-"), "%q", replies))
		if err != nil || command != "SCAN" {
			return "", err
		}
		return strings.TrimPrefix(strings.Fields(string(replies))[4], "0"), nil // +PONG +OK *2 $1 0
	})
}
