//go:build long

package main

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"
)

func TestMessagesCrossTheLinkWhenItIsBack(t *testing.T) {
	ctx, stop := context.WithTimeout(t.Context(), 5*time.Minute)
	defer stop()
	ready, ended := make(chan string, 1), make(chan error, 1)
	go func() { ended <- run(ctx, "127.0.0.1:0", func(url string) { ready <- url }) }()
	var url string
	select {
	case url = <-ready:
	case err := <-ended:
		t.Fatal(err)
	}
	send := func(method, path, form string) {
		t.Helper()
		r, err := http.NewRequestWithContext(ctx, method, url+path, strings.NewReader(form))
		if err != nil {
			t.Fatal(err)
		}
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		answer, err := http.DefaultClient.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = answer.Body.Close() }()
		body, err := io.ReadAll(answer.Body)
		if err != nil || answer.StatusCode >= http.StatusMultipleChoices {
			t.Fatalf("%s %s: %v, %s", method, path, err, body)
		}
	}
	for _, path := range []string{"/", "/page.css", "/page.js"} {
		send(http.MethodGet, path, "")
	}
	eu, us := follow(ctx, t, url+"/eu"), follow(ctx, t, url+"/us")
	send(http.MethodPost, "/link", "state=cut")
	send(http.MethodPost, "/eu", "text=hello")
	send(http.MethodPost, "/us", "text=hi")
	eu("eu: hello")
	rows := us("us: hi")
	send(http.MethodPost, "/link", "state=up")
	eu("eu: hello", "us: hi")
	us("eu: hello", "us: hi")
	send(http.MethodPost, "/eu", "delete="+rows[0])
	us("eu: hello")
	if stop(); <-ended != nil {
		t.Error("the program has failed")
	}
}

// follow opens the events of an inbox. await reads them until the inbox has some messages, and returns their rows.
func follow(ctx context.Context, t *testing.T, url string) (await func(want ...string) []string) {
	t.Helper()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	answer, err := http.DefaultClient.Do(r) //nolint:bodyclose // the end of ctx closes it
	if err != nil {
		t.Fatal(err)
	}
	lines, messages := bufio.NewScanner(answer.Body), map[string]string{}
	return func(want ...string) []string {
		t.Helper()
		for !slices.Equal(slices.Sorted(maps.Values(messages)), want) {
			if !lines.Scan() {
				t.Fatalf("%s ends with %v and has %q; want %q", url, lines.Err(), messages, want)
			}
			var event struct {
				Reset, Deleted bool
				Row            string
				Values         []struct{ Data []byte }
			}
			switch data, ok := strings.CutPrefix(lines.Text(), "data: "); {
			case !ok:
			case json.Unmarshal([]byte(data), &event) != nil:
				t.Fatalf("an event has %s", data)
			case event.Reset:
				clear(messages)
			case event.Deleted:
				delete(messages, event.Row)
			case event.Row != "":
				messages[event.Row] = string(event.Values[0].Data)
			}
		}
		return slices.Sorted(maps.Keys(messages))
	}
}
