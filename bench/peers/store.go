package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
)

// store is a replicated store that runs as three server processes on loopback. To add one, write
// a file with its type, which embeds processes, and add it to stores.
type store interface {
	// installed returns an error that says what to install, if the servers cannot run on this machine.
	installed() error
	// start starts the servers for the given number of callers, with their data below dir. It
	// returns when they serve requests.
	start(dir string, callers int) error
	pids() []int   // the server processes
	ops() []string // the operations that it supports: put, get and special ones
	caller(i int) caller
	stop()
}

// caller does one operation at a time. A get returns the length of the value, so that a missing
// value is detected.
type caller interface {
	do(ctx context.Context, op, key string, value []byte) (int, error)
}

// stores returns a new store of each kind, by its name.
func stores() map[string]store {
	return map[string]store{
		"cassandra-sync": &cassandra{},
		"dynamo-lss":     &dynamo{engine: "lss"},
		"dynamo-memory":  &dynamo{engine: "memory"},
		"dynamo-pebble":  &dynamo{engine: "pebble"},
		"dynamo-redis":   &redisProtocol{engine: "memory"},
		"etcd":           &etcd{},
		"nats-sync":      &natsStore{},
		"redis":          &redisStore{},
		"redis-waitaof":  &redisStore{synced: true},
	}
}

// installedStores returns the stores of a list that can run on this machine, and says what the others need.
func installedStores(list string) (names []string, err error) {
	for name := range strings.SplitSeq(list, ",") {
		name = strings.TrimSpace(name)
		s := stores()[name]
		if s == nil {
			return nil, fmt.Errorf("unknown store %q; -list prints the stores", name)
		}
		if err := s.installed(); err != nil {
			fmt.Fprintf(os.Stderr, "%s is left out: %v\n", name, err)
			continue
		}
		names = append(names, name)
	}
	if len(names) == 0 {
		return nil, errors.New("none of the stores is installed")
	}
	return names, nil
}

// config is the configuration of a server process of this program: see processes.runSelf.
type config struct {
	id    int
	addrs []string
	dir   string
}
