package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/dynamo-kv/dynamo/internal/ops/bench"
)

const (
	// A pipeline has pipelineLength commands for random ones of pageKeys keys.
	pipelineLength = 1000
	pageKeys       = 10_000
	pagePrefix     = "bench:page:"

	// limitScript is a fixed window of ten seconds, as the libraries for rate limits have it.
	limitScript = `local n = redis.call('INCR', KEYS[1])
if n == 1 then redis.call('PEXPIRE', KEYS[1], 10000) end
return {n, redis.call('PTTL', KEYS[1])}`
)

// job is a row of the tables of -jobs: a job of dynamo bench, or other commands for its keys.
type job struct {
	bench.Job
	// send sends one operation in place of that of the bench.Job. It is nil for the jobs of dynamo bench.
	send func(ctx context.Context, db redisCommands, key string, value []byte) error

	isPipeline bool // it has one connection, and its figures count commands
	unordered  bool // guarded keys are in a database of --redis-unordered
	isScript   bool // ordinary keys do not run it
}

// allJobs returns the jobs in the order in which they run.
func allJobs() (jobs []job) {
	for _, j := range bench.Jobs() {
		jobs = append(jobs, job{Job: j})
	}
	like := func(original, name string) bench.Job {
		j := jobs[slices.IndexFunc(jobs, func(j job) bool { return j.Name == original })].Job
		j.Name = name
		return j
	}
	pipeline := func(name, command string, unordered bool) job {
		pages := like("save", name)
		pages.Prefix, pages.Keys = pagePrefix, pageKeys
		return job{Job: pages, isPipeline: true, unordered: unordered, send: func(ctx context.Context, db redisCommands, _ string, value []byte) error {
			return db.sendPipeline(ctx, command, value)
		}}
	}
	return append(jobs,
		job{Job: like("rate-limit", "script-limit"), send: limitByScript(redis.NewScript(limitScript)), isScript: true},
		pipeline("get-pipeline", "GET", false), pipeline("get-unordered", "GET", true), pipeline("set-unordered", "SET", true),
	)
}

// countsAsWrite reports whether a row is part of the geometric mean, which has only the writes of applications that all stores can run.
func countsAsWrite(name string) bool {
	return name != "set" && name != "get" && name != "queue" && slices.ContainsFunc(bench.Jobs(), func(j bench.Job) bool { return j.Name == name })
}

func limitByScript(script *redis.Script) func(context.Context, redisCommands, string, []byte) error {
	return func(ctx context.Context, db redisCommands, key string, _ []byte) error {
		_, err := db.Command(ctx, "EVALSHA", script.Hash(), 1, key)
		if redis.HasErrorPrefix(err, "NOSCRIPT") {
			_, err = db.Command(ctx, "EVAL", limitScript, 1, key)
		}
		return err
	}
}

// sendPipeline sends GET or SET for random pages in one round trip.
func (c redisCommands) sendPipeline(ctx context.Context, command string, value []byte) error {
	commands := c.client.Pipeline()
	for range pipelineLength {
		key := fmt.Sprintf("%s%012d", pagePrefix, rand.IntN(pageKeys))
		if command == "GET" {
			commands.Get(ctx, key)
		} else {
			commands.Set(ctx, key, value, 0)
		}
	}
	if command == "GET" {
		c.wait = nil
	}
	return c.sendAndWait(ctx, commands)
}

// runsOn reports whether a store can run the job.
func (j job) runsOn(s jobStore) bool {
	d, isDynamo := s.(*dynamo)
	return !j.isScript && !j.NeedsGuardedKeys() || !isDynamo || d.database != 0
}

// connect returns a client for the job's database.
func (j job) connect(s jobStore, connections int) redisCommands {
	if d, isDynamo := s.(*dynamo); isDynamo && j.unordered && d.database != 0 {
		return redisCommands{client: d.newRedisClient(d.cluster.Addrs(), unorderedDatabase, connections)}
	}
	return s.commands(connections)
}

// hasKeysOf reports whether an earlier job has left the keys that this one needs.
func (j job) hasKeysOf(earlier job) bool {
	return j.Prefix == earlier.Prefix && j.unordered == earlier.unordered
}

// commands returns the number of commands for which one operation counts.
func (j job) commands() int {
	if j.isPipeline {
		return pipelineLength
	}
	return 1
}

// chosenJobs returns the jobs that are among the operations.
func (l load) chosenJobs() []job {
	return slices.DeleteFunc(allJobs(), func(j job) bool { return !slices.Contains(l.ops, j.Name) })
}

// loadFor returns a job as a load.
func (l load) loadFor(db redisCommands, j job, callers int) *bench.Load {
	if j.send == nil {
		return l.jobLoad(db, j.Job, callers)
	}
	if j.isPipeline {
		callers = 1
	}
	l.keys = min(l.keys, int(j.Keys))
	send := func(ctx context.Context, _ int, key string, value []byte) error { return j.send(ctx, db, key, value) }
	return bench.NewFunc(send, l.complete(j.Options(), callers))
}
