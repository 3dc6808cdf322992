// Dapr uses the Redis state store of Dapr through the interface that Dapr's sidecar calls. Its argument is the address of Redis.
// For each name of a round on its standard input, it prints the name and the results of the round as JSON.
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/dapr/components-contrib/state"
	"github.com/dapr/components-contrib/state/redis"
	"github.com/dapr/kit/logger"
)

// racers is the number of concurrent writers with the same ETag.
const racers = 8

// store has the interfaces of the state store that the rounds use.
type store interface {
	state.Store
	state.TransactionalStore
	state.KeysLiker
}

func main() {
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, addr string) error {
	s := redis.NewRedisStateStore(logger.NewLogger("state")).(store)
	settings := map[string]string{"redisHost": addr, "readTimeout": "1m"} // a busy machine is no fault
	if err := s.Init(ctx, state.Metadata{Properties: settings}); err != nil {
		return err
	}

	var first string
	names := bufio.NewScanner(os.Stdin)
	for names.Scan() {
		r := round{store: s, name: names.Text()}
		first = cmp.Or(first, r.name)
		r.useETags(ctx)
		r.race(ctx)
		for _, records := range []int{5, 50, 200} {
			r.transact(ctx, records)
		}
		r.note("a record of the first round", r.get(ctx, first+"||5||4"))
		results, err := json.Marshal(r.results)
		if err != nil {
			return err
		}
		fmt.Printf("%s: %s\n", r.name, results)
	}
	return names.Err()
}

// round collects the results of one round. Its keys begin with its name, as those of Dapr begin with the ID of an application.
type round struct {
	store   store
	name    string
	results []string
}

func (r *round) note(step string, result any) {
	r.results = append(r.results, fmt.Sprint(step, ": ", result))
}

// get describes the value and the ETag of a key.
func (r *round) get(ctx context.Context, key string) string {
	record, err := r.store.Get(ctx, &state.GetRequest{Key: key})
	switch {
	case err != nil:
		return err.Error()
	case record.ETag == nil:
		return "missing"
	}
	return fmt.Sprintf("%s with ETag %s", record.Data, *record.ETag)
}

// outcome describes the result of a write.
func outcome(err error) string {
	switch {
	case err == nil:
		return "ok"
	case strings.Contains(err.Error(), "ETAGMISMATCH"):
		// Only the script's own error counts as a mismatch, so that a refusal by the server cannot pass for one.
		return "conflict"
	}
	return err.Error()
}

// useETags writes and deletes one record with current and outdated ETags.
func (r *round) useETags(ctx context.Context) {
	key := r.name + "||order"

	// With this content type, Dapr would use RedisJSON unless the server has answered JSON.GET with "unknown command".
	options := map[string]string{"ttlInSeconds": "3600", "contentType": "application/json"}
	set := func(value string, etag *string) string {
		request := &state.SetRequest{Key: key, Value: []byte(value), ETag: etag, Metadata: options}
		request.Options.Consistency = state.Strong
		return outcome(r.store.Set(ctx, request))
	}
	r.note("create", set("new", nil))
	r.note("update", set("paid", new("1")))
	r.note("outdated update", set("cancelled", new("1")))
	r.note("outdated delete", outcome(r.store.Delete(ctx, &state.DeleteRequest{Key: key, ETag: new("1")})))
	r.note("read", r.get(ctx, key))
	r.note("delete", outcome(r.store.Delete(ctx, &state.DeleteRequest{Key: key, ETag: new("2")})))
	r.note("read", r.get(ctx, key))
}

// race updates one record through several connections at once.
func (r *round) race(ctx context.Context) {
	key := r.name + "||seat"
	r.note("create", outcome(r.store.Set(ctx, &state.SetRequest{Key: key, Value: []byte("free")})))
	var winners, conflicts atomic.Int32
	var writers sync.WaitGroup
	for range racers {
		writers.Go(func() {
			switch outcome(r.store.Set(ctx, &state.SetRequest{Key: key, Value: []byte("taken"), ETag: new("1")})) {
			case "ok":
				winners.Add(1)
			case "conflict":
				conflicts.Add(1)
			}
		})
	}
	writers.Wait()
	r.note("race", fmt.Sprintf("%d winner, %d conflicts, %s", winners.Load(), conflicts.Load(), r.get(ctx, key)))
}

// transact saves records with a TTL in one transaction, and deletes the first three in another one.
func (r *round) transact(ctx context.Context, records int) {
	prefix := fmt.Sprintf("%s||%d||", r.name, records)
	var saves, deletes state.TransactionalStateRequest
	var reads []state.GetRequest
	for i := range records {
		key := fmt.Sprint(prefix, i)
		save := state.SetRequest{Key: key, Value: []byte("paid"), Metadata: map[string]string{"ttlInSeconds": "3600"}}
		saves.Operations = append(saves.Operations, save)
		reads = append(reads, state.GetRequest{Key: key})
		if i < 3 {
			deletes.Operations = append(deletes.Operations, state.DeleteRequest{Key: key, ETag: new("1")})
		}
	}

	saveErr := r.store.Multi(ctx, &saves)
	found, readErr := r.store.BulkGet(ctx, reads, state.BulkGetOpts{Parallelism: racers})
	deleteErr := r.store.Multi(ctx, &deletes)
	left, listErr := r.store.KeysLike(ctx, &state.KeysLikeRequest{Pattern: prefix + "%"})
	step := fmt.Sprintf("transaction of %d", records)
	if err := errors.Join(saveErr, readErr, deleteErr, listErr); err != nil {
		r.note(step, err)
		return
	}
	stored := 0
	for _, record := range found {
		if string(record.Data) == "paid" {
			stored++
		}
	}
	r.note(step, fmt.Sprintf("%d stored, %d left", stored, len(left.Keys)))
}
