package redis

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// TestGoRedis uses the database with go-redis, in the plain configuration.
func TestGoRedis(t *testing.T) { compareWithRedis(t, nil, useGoRedis) }

func useGoRedis(t *testing.T, addrs []string) {
	ctx, nodes := t.Context(), connectAll(t, addrs)
	db := nodes[0]

	// Strings, which may expire after some time
	check(t, "OK")(db.Set(ctx, "greeting", "hello", time.Minute).Result())
	check(t, "hello")(db.Get(ctx, "greeting").Result())
	if ttl := db.TTL(ctx, "greeting").Val(); ttl <= 0 || ttl > time.Minute {
		t.Errorf("the value ends in %s", ttl)
	}
	if err := db.Get(ctx, "missing").Err(); !errors.Is(err, redis.Nil) {
		t.Errorf("a missing key: %v", err)
	}

	// Counters, in a pipeline. Each command takes effect on its own.
	pipe := db.Pipeline()
	first, second := pipe.Incr(ctx, "visits"), pipe.IncrBy(ctx, "visits", 9)
	if _, err := pipe.Exec(ctx); err != nil {
		t.Fatal(err)
	}
	check[int64](t, 1)(first.Result())
	check[int64](t, 10)(second.Result())

	// Sets
	check[int64](t, 2)(db.SAdd(ctx, "fruits", "apple", "pear").Result())
	check(t, true)(db.SIsMember(ctx, "fruits", "pear").Result())
	if members := db.SMembersMap(ctx, "fruits").Val(); len(members) != 2 {
		t.Errorf("the members are %v", members)
	}

	// Hashes
	check[int64](t, 2)(db.HSet(ctx, "user:1", "name", "Ann", "logins", 1).Result())
	check[int64](t, 2)(db.HIncrBy(ctx, "user:1", "logins", 1).Result())
	if user := db.HGetAll(ctx, "user:1").Val(); !maps.Equal(user, map[string]string{"name": "Ann", "logins": "2"}) {
		t.Errorf("the user is %v", user)
	}

	// The keys that match a pattern
	check(t, "OK")(db.MSet(ctx, "user:2", "Bob", "user:3", "Eve").Result())
	found := slices.Collect(db.Scan(ctx, 0, "user:*", 0).Iterator().Vals(ctx))
	if slices.Sort(found); !slices.Equal(found, []string{"user:1", "user:2", "user:3"}) {
		t.Errorf("the keys are %v", found)
	}

	// go-redis always names the database of a copy.
	check[int64](t, 1)(db.Copy(ctx, "user:1", "user:4", 0, false).Result())

	// Concurrent clients of all nodes get different numbers, and only one gets a lock.
	numbers := together(60, func(i int) int64 { return nodes[i%len(nodes)].Incr(ctx, "id").Val() })
	if len(numbers) != 60 || numbers[0] > 0 {
		t.Errorf("60 increments have returned %v", numbers)
	}
	locked := together(12, func(i int) bool { return nodes[i%len(nodes)].SetNX(ctx, "lock", i, time.Hour).Val() })
	if locked[true] != 1 {
		t.Errorf("the lock has %d holders", locked[true])
	}
}

// connectAll returns a client with the default options for each address.
func connectAll(t *testing.T, addrs []string) (clients []*redis.Client) {
	for _, addr := range addrs {
		db := redis.NewClient(&redis.Options{Addr: addr})
		t.Cleanup(func() { _ = db.Close() })
		clients = append(clients, db)
	}
	return clients
}

// check returns a function that checks a reply.
func check[T comparable](t *testing.T, want T) func(T, error) {
	t.Helper()
	return func(got T, err error) {
		t.Helper()
		if got != want || err != nil {
			t.Errorf("the reply is %v, %v; want %v", got, err, want)
		}
	}
}
