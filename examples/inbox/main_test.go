//go:build long

package main

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

func TestMessagesCrossTheLinkWhenItIsBack(t *testing.T) {
	ctx, stop := context.WithCancel(t.Context())
	ready, ended := make(chan string, 1), make(chan error, 1)
	go func() { ended <- run(ctx, "127.0.0.1:0", func(url string) { ready <- url }) }()
	var url string
	select {
	case url = <-ready:
	case err := <-ended:
		t.Fatal(err)
	}
	send := func(method, path, form string) string {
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
		if err != nil || answer.StatusCode != http.StatusOK {
			t.Fatalf("%s %s: %v, %s", method, path, err, body)
		}
		return string(body)
	}
	shows := func(path string, want ...string) {
		t.Helper()
		eventually.Succeeds(t, "the messages of "+path, func() error {
			got := regexp.MustCompile(`(eu|us): [^<]*`).FindAllString(send(http.MethodGet, path, ""), -1)
			if slices.Sort(got); !slices.Equal(got, want) {
				return fmt.Errorf("it shows %q", got)
			}
			return nil
		})
	}
	send(http.MethodPost, "/link", "state=cut")
	send(http.MethodPost, "/eu", "text=<b>")
	send(http.MethodPost, "/us", "text=hi")
	shows("/eu", "eu: &lt;b&gt;")
	shows("/us", "us: hi")
	send(http.MethodPost, "/link", "state=up")
	shows("/eu", "eu: &lt;b&gt;", "us: hi")
	shows("/us", "eu: &lt;b&gt;", "us: hi")
	send(http.MethodPost, "/eu", "delete="+regexp.MustCompile(`value="([^"]+)".*us: hi`).FindStringSubmatch(strings.ReplaceAll(send(http.MethodGet, "/eu", ""), "</p>", "\n"))[1])
	shows("/us", "eu: &lt;b&gt;")
	if stop(); <-ended != nil {
		t.Error("the program has failed")
	}
}
