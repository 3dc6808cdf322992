//go:build clients

package clients

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"syscall"
	"testing"

	"github.com/dynamo-kv/dynamo/client"
)

var frameworks = flag.Bool("clients.frameworks", false, "run the tests that the frameworks ship for backends")

func TestSuitesOfFrameworks(t *testing.T) {
	if !*frameworks {
		t.Skip("run make clients-frameworks")
	}
	c := startCluster(t, false)
	t.Log(c.run(t, "python3", "suite_django.py", "../sources/django/tests"))
	t.Log(c.run(t, "python3", "suite_limits.py", "../sources/limits"))
	t.Log(c.run(t, "../node_modules/.bin/vitest", "run", "--no-cache", "keyv.spec.mjs"))
}

func TestAdaptersAgainstMemory(t *testing.T) {
	t.Parallel()
	c := startCluster(t, false)
	c.run(t, "python3", "-m", "unittest", "test_memory")
	c.run(t, "node", "memory.test.mjs")
}

func TestLimitersWithFrozenOwner(t *testing.T) {
	t.Parallel()
	for _, hits := range [][]string{{"python3", "-m", "unittest", "test_frozen"}, {"node", "frozen.test.mjs"}} {
		t.Run(hits[0], func(t *testing.T) {
			c := startCluster(t, false)
			c.run(t, hits...) // a node forwards writes only to peers whose clock it has read
			must(t, c.inject("freeze"))
			c.run(t, hits...)
		})
	}
}

// The shops are web applications with sessions, a cache, and a limit of five hits an hour.
var shops = map[string][]string{"python": {"python3", "shop.py"}, "node": {"node", "shop.mjs"}}

// loginJar keeps its cookies after a logout, so that only the store can end a session.
type loginJar struct{ http.CookieJar }

func (j loginJar) SetCookies(u *url.URL, cookies []*http.Cookie) {
	if u.Path == "/login" {
		j.CookieJar.SetCookies(u, cookies)
	}
}

// startShop starts an instance of a shop for each list of nodes, and returns a visitor. Its commands are "INSTANCE PATH".
func startShop(t *testing.T, c *cluster, name string, instances map[string][]string) driver {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	ports := map[string]string{}
	for instance, addrs := range instances {
		port, err := c.spawn(t, shops[name][0], shops[name][1], strings.Join(addrs, ",")).Await(ctx, "port ")
		must(t, err)
		ports[instance] = port
	}
	jar, err := cookiejar.New(nil)
	must(t, err)
	browser := &http.Client{Jar: loginJar{jar}, Transport: &http.Transport{DisableKeepAlives: true}}
	return driver{name, func(ctx context.Context, command string) string {
		instance, path, _ := strings.Cut(command, " ")
		answer, err := visit(ctx, browser, "http://127.0.0.1:"+ports[instance]+path)
		if err != nil {
			return "failed # " + err.Error()
		}
		return answer
	}}
}

func visit(ctx context.Context, browser *http.Client, target string) (string, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target, nil)
	if err != nil {
		return "", err
	}
	response, err := browser.Do(request)
	if err != nil {
		return "", err
	}
	defer func() { _ = response.Body.Close() }()
	body, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK {
		return fmt.Sprintf("status %d # %s", response.StatusCode, body), err
	}
	return string(body), err
}

func TestShops(t *testing.T) {
	t.Parallel()
	for _, text := range strings.Split(read(t, "testdata/shops.txt"), "\n== ")[1:] {
		lines := strings.Split(text, "\n")
		t.Run(lines[0], func(t *testing.T) {
			t.Parallel()
			c := startCluster(t, false, "--min-w", "1", "--min-r", "1")
			instances := map[string][]string{"all": c.Addrs}
			if lines[0] == "cut" {
				instances = map[string][]string{"small": c.Addrs[:1], "large": c.Addrs[1:]}
			}
			var visitors []driver
			for name := range shops {
				visitors = append(visitors, startShop(t, c, name, instances))
			}
			runLines(t, c, visitors, lines[1:])
		})
	}
}

// replicate reads each ordinary key with a repair of all its replicas.
func (c *cluster) replicate(ctx context.Context) error {
	db, err := client.New(ctx, c.Addrs, nil)
	if err != nil {
		return err
	}
	defer db.Close()
	for key, err := range db.Keys(ctx, "", client.WithR(3)) {
		if err != nil {
			return err
		}
		answer, err := visit(ctx, c.web.Client(), "http://"+c.Addrs[0]+"/v1/ttl/"+url.PathEscape(key)+"?r=3&repair=blocking")
		if err != nil || strings.HasPrefix(answer, "status") {
			return errors.Join(err, fmt.Errorf("repair %s: %s", key, answer))
		}
	}
	return nil
}

// noticeFault fails until the nodes know that the first one is dead or cut off. Until then, a hit may not count.
func (c *cluster) noticeFault(ctx context.Context) error {
	for i, tooMany := range []string{"1", "2", "2"} {
		answer, err := visit(ctx, c.web.Client(), "http://"+c.Addrs[i]+"/health?peers="+tooMany)
		if killed := errors.Is(err, syscall.ECONNREFUSED); !killed && !strings.HasPrefix(answer, "status 503") {
			return errors.Join(err, fmt.Errorf("the fault is not noticed: %s", answer))
		}
	}
	return nil
}
