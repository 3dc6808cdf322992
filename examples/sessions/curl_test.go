//go:build curl

package main

import (
	"context"
	"encoding/json"
	"errors"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo"
	"github.com/dynamo-kv/dynamo/examples/internal/demotest"
)

func TestSessionsOverHTTP(t *testing.T) {
	testAll(t, "http", demotest.Cluster(t), func(t *testing.T, node *dynamo.Node, idle time.Duration) sessionStore {
		t.Helper()
		return overHTTP(demotest.Shell(t, "sessions.sh", node, "IDLE="+idle.String()))
	})
}

// overHTTP calls the functions of sessions.sh.
type overHTTP demotest.Script

func (s overHTTP) Create(ctx context.Context, user string) (string, error) {
	id, _, err := s(ctx, "session_create", user)
	return id, err
}

func (s overHTTP) Load(ctx context.Context, id string) (map[string][]byte, error) {
	out, code, err := s(ctx, "session_load", id)
	if code == 1 {
		return nil, ErrNoSession
	}
	var texts map[string]string
	err = errors.Join(err, json.Unmarshal([]byte(out), &texts))
	fields := map[string][]byte{}
	for name, text := range texts {
		fields[name] = []byte(text)
	}
	return fields, err
}

func (s overHTTP) Set(ctx context.Context, id, field, value string) error {
	_, _, err := s(ctx, "session_set", id, field, value)
	return err
}

func (s overHTTP) Destroy(ctx context.Context, id string) error {
	_, _, err := s(ctx, "session_destroy", id)
	return err
}
