package bench

import (
	"bytes"
	"compress/flate"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// fakeRedis has the commands of the jobs, in the virtual time of a synctest bubble. Each takes 10 ms.
type fakeRedis struct {
	mu   sync.Mutex
	keys map[string]*fakeKey
	seen map[string]int // commands, with the suffix " new" if their key or field was missing
}

type fakeKey struct {
	value   string
	numbers map[any]int64 // by field; that of INCR is nil
	expires time.Time     // zero for never
}

func newFakeRedis() *fakeRedis {
	return &fakeRedis{keys: map[string]*fakeKey{}, seen: map[string]int{}}
}

func (f *fakeRedis) Command(_ context.Context, args ...any) (any, error) {
	time.Sleep(10 * time.Millisecond)
	f.mu.Lock()
	defer f.mu.Unlock()
	command, name := args[0].(string), args[1].(string)
	key, exists := f.keys[name]
	if !exists || !key.expires.IsZero() && time.Now().After(key.expires) {
		key, exists = &fakeKey{numbers: map[any]int64{}}, false
	}
	if !exists || command == "HINCRBY" && key.numbers[args[2]] == 0 {
		f.seen[command+" new"]++
	} else {
		f.seen[command]++
	}
	switch {
	case command == "SET":
		f.keys[name] = &fakeKey{value: string(args[2].([]byte))}
		return "OK", nil
	case command == "INCR" || command == "HINCRBY":
		field := append(args, nil)[2]
		f.keys[name] = key
		key.numbers[field]++
		return key.numbers[field], nil
	case command == "LPUSH":
		f.keys[name] = key
		key.numbers[nil]++
		return key.numbers[nil], nil
	case command == "BRPOP":
		key.numbers[nil]--
		return []any{name, "job"}, nil
	case command == "GET" && exists:
		return key.value, nil
	case command == "GET":
		return nil, nil
	case !exists:
		return int64(0), nil
	case command == "DEL":
		delete(f.keys, name)
	default:
		key.expires = time.Now().Add(time.Duration(args[2].(int)) * time.Second)
	}
	return int64(1), nil
}

func jobLoad(t *testing.T, db Redis, name string, keys uint64) *Load {
	t.Helper()
	job, err := ParseJob(name)
	if err != nil {
		t.Fatal(err)
	}
	o := job.Options()
	o.Keys, o.Callers, o.Timeout = min(o.Keys, keys), 10, time.Second
	return NewJob(db, job, o)
}

// TestJobsDoTheirWork checks which commands each job sends, and whether these find their keys.
func TestJobsDoTheirWork(t *testing.T) {
	want := map[string]string{
		"set": "map[SET:100]", "get": "map[GET:100]", "login": "map[SET new:100]", "visit": "map[EXPIRE:100]", "save": "map[SET:100]",
		"logout": "map[DEL:100]", "counter": "map[INCR:100]", "cart": "map[HINCRBY:100]", "rate-limit": "map[INCR:100]",
		"queue": "map[BRPOP:50 LPUSH:50]",
	}
	for _, job := range Jobs() {
		synctest.Test(t, func(t *testing.T) {
			db := newFakeRedis()
			load := jobLoad(t, db, job.Name, 200)
			if _, err := load.Fill(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			clear(db.seen)
			r, err := load.Run(t.Context(), Plan{Duration: 100 * time.Millisecond})
			if got := fmt.Sprint(db.seen); err != nil || r.Errors != 0 || got != want[job.Name] {
				t.Errorf("%s has sent %s, want %s: %+v, %v", job.Name, got, want[job.Name], r, err)
			}
			if err := load.Clean(t.Context(), nil); err != nil || len(db.keys) > 0 {
				t.Errorf("%s has left %d keys: %v", job.Name, len(db.keys), err)
			}
		})
	}
}

func TestJobsFailWithoutTheirKeys(t *testing.T) {
	for _, name := range []string{"get", "visit", "logout", "cart"} {
		synctest.Test(t, func(t *testing.T) {
			r, err := jobLoad(t, newFakeRedis(), name, 3000).Run(t.Context(), Plan{Duration: 10 * time.Millisecond})
			if err != nil || r.ErrorsByKind[KindWrongReply] != 10 {
				t.Errorf("%s: %+v, %v", name, r, err)
			}
		})
	}
}

func TestRateLimitBeginsEachWindowWithExpire(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		db := newFakeRedis()
		load := jobLoad(t, db, "rate-limit", 100)
		if _, err := load.Fill(t.Context(), nil); err != nil {
			t.Fatal(err)
		}
		clear(db.seen)
		r, err := load.Run(t.Context(), Plan{Duration: rateWindow * time.Second / 2})
		if windows := db.seen["INCR new"]; err != nil || r.Errors != 0 || windows < 40 || windows > 50 || db.seen["EXPIRE"] != windows {
			t.Errorf("half a window has the commands %v: %+v, %v", db.seen, r, err)
		}
	})
}

func TestLogoutEndsWithTheLastSession(t *testing.T) {
	for _, rate := range []float64{0, 1000} {
		synctest.Test(t, func(t *testing.T) {
			load := jobLoad(t, newFakeRedis(), "logout", 1000)
			if _, err := load.Fill(t.Context(), nil); err != nil {
				t.Fatal(err)
			}
			r, err := load.Run(t.Context(), Plan{Duration: time.Minute, Rate: rate})
			if err != nil || r.Operations != 1000 || r.Errors != 0 || r.Rate < 980 || !r.OutOfKeys || r.Interrupted || r.NotStarted != 0 {
				t.Errorf("%+v, %v", r, err)
			}
			if _, err := load.Run(t.Context(), Plan{Duration: time.Minute}); err == nil {
				t.Error("a run without sessions has no error")
			}
		})
	}
}

func TestFillOfFuncSkipsStoredKeysAndRetries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var sent []string
		do := func(_ context.Context, _ int, key string, _ []byte) error {
			if sent = append(sent, strings.TrimLeft(key, "user0")); len(sent) == 1 {
				return context.DeadlineExceeded
			}
			return nil
		}
		_, err := NewFunc(do, Options{Keys: 5, Stored: 3, Callers: 1, Timeout: time.Second, RetryFill: true}).Fill(t.Context(), nil)
		if got := strings.Join(sent, " "); err != nil || got != "3 3 4" {
			t.Errorf("the fill has sent the keys %s: %v", got, err)
		}
	})
}

func TestSessionsAreJSONOfAnySize(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for size := range 2000 {
		document, kept := bytes.CutPrefix(AppendSession([]byte("before"), size, random), []byte("before"))
		if !kept || len(document) != size || size > 0 && !json.Valid(document) {
			t.Fatalf("the session of %d bytes has %d: %s", size, len(document), document)
		}
	}
}

func TestSessionsCompressToAboutHalf(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var block []byte
	for range 16 {
		block = AppendSession(block, 1024, random)
	}
	var compressed bytes.Buffer
	w, _ := flate.NewWriter(&compressed, flate.DefaultCompression) // the level is valid
	if _, err := w.Write(block); err != nil || w.Close() != nil {
		t.Fatal("the compression has failed")
	}
	if share := float64(compressed.Len()) / float64(len(block)); share < 0.35 || share > 0.55 {
		t.Errorf("sessions compress to %.2f of their size", share)
	}
}
