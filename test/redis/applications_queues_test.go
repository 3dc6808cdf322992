package redis

import (
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/testkit/eventually"
)

// awaitJobs repeats a look at the results of an application's jobs until it gives want, and returns the latest one.
func awaitJobs[T comparable](t *testing.T, want T, look func() T) (got T) {
	_ = eventually.Within(t.Context(), 2*time.Minute, 200*time.Millisecond, func() error { // the caller compares the result
		if got = look(); got != want {
			return fmt.Errorf("got %v", got)
		}
		return nil
	})
	return got
}

var gitea = application{
	start: startGitea,
	want: []string{
		"create a repository: 201", "add a webhook: 201", "open issues: map[201:6]", "found by the search: 6",
		"commit to a new branch: 201", "open a pull request: 201", "it can be merged: true",
		"delivered webhooks: " + giteaEvents,
		"the search of the first round: 6",
	},
}

// giteaEvents counts the events of a round.
const giteaEvents = "map[issues:6 pull_request:1 push:1]"

// giteaUser is the name and password of the user who owns all repositories.
const giteaUser = "ann:correct-horse-battery"

// startGitea starts a Gitea with SQLite. Its queues deliver webhooks, index issues, handle pushes and check pull requests.
func startGitea(t *testing.T, redisAddr string) scenario {
	folder, addr := t.TempDir(), freeAddrs(t, 1)[0]
	host, port, err := net.SplitHostPort(addr)
	must(t, err)
	template, err := os.ReadFile("applications/gitea.ini")
	must(t, err)
	settings := filepath.Join(folder, "gitea.ini")
	must(t, os.WriteFile(settings, []byte(strings.NewReplacer("@REDIS", redisAddr, "@HOST", host, "@PORT", port).Replace(string(template))), 0o600))

	command := func(args ...string) *exec.Cmd {
		// Gitea writes into the folder .ssh of its home.
		return serverCommand(t, []string{"HOME=" + folder}, installed("gitea/bin/gitea"), append([]string{"--work-path", folder, "--config", settings}, args...)...)
	}
	name, password, _ := strings.Cut(giteaUser, ":")
	run(t, command("migrate"))
	run(t, command("admin", "user", "create", "--username", name, "--password", password, "--email", "ann@example.org", "--must-change-password=false"))
	awaitListener(t, startServer(t, "Gitea", command("web")), addr)

	hooks := startWebhookReceiver(t)
	return func(round string) []string {
		repository := giteaRepository{newBrowser(t), "http://" + giteaUser + "@" + addr + "/api/v1", round}
		first := repository
		first.name = firstRound
		results := slices.Concat(repository.create(hooks.URL+"/"+round), repository.useIssues(), repository.usePullRequest())
		delivered := awaitJobs(t, giteaEvents, func() string { return hooks.events("/" + round) })
		return append(results, "delivered webhooks: "+delivered, fmt.Sprint("the search of the first round: ", first.search()))
	}
}

// webhookReceiver counts the events that Gitea delivers to each path.
type webhookReceiver struct {
	*httptest.Server
	mu     sync.Mutex
	counts map[string]map[string]int
}

func startWebhookReceiver(t *testing.T) *webhookReceiver {
	w := &webhookReceiver{counts: map[string]map[string]int{}}
	w.Server = httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.counts[r.URL.Path] == nil {
			w.counts[r.URL.Path] = map[string]int{}
		}
		w.counts[r.URL.Path][r.Header.Get("X-Gitea-Event")]++
	}))
	t.Cleanup(w.Close)
	return w
}

func (w *webhookReceiver) events(path string) string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return fmt.Sprint(w.counts[path])
}

// giteaRepository uses the API of Gitea for one repository.
type giteaRepository struct {
	browser
	api, name string
}

type object = map[string]any

// add posts an object to a path of the API, and returns the status.
func (r giteaRepository) add(path string, fields object) (status int) {
	body, _ := json.Marshal(fields) // each type of the fields has an encoding
	return r.post(r.api+path, http.Header{"Content-Type": {"application/json"}}, string(body), nil)
}

func (r giteaRepository) path(rest string) string { return "/repos/ann/" + r.name + "/" + rest }

func (r giteaRepository) create(webhook string) []string {
	created := r.add("/user/repos", object{"name": r.name, "auto_init": true, "default_branch": "main"})
	hooked := r.add(r.path("hooks"), object{
		"type": "gitea", "active": true, "events": []string{"issues_only", "pull_request_only", "push"},
		"config": object{"url": webhook, "content_type": "json"},
	})
	return []string{fmt.Sprint("create a repository: ", created), fmt.Sprint("add a webhook: ", hooked)}
}

func (r giteaRepository) useIssues() []string {
	const issues = 6
	opened := together(issues, func(i int) int { return r.add(r.path("issues"), object{"title": fmt.Sprint("Broken printer ", i)}) })
	return []string{fmt.Sprint("open issues: ", opened), fmt.Sprint("found by the search: ", awaitJobs(r.t, issues, r.search))}
}

// search returns the number of issues that the index has for a word.
func (r giteaRepository) search() int {
	var found []struct{ Title string }
	r.request(http.MethodGet, r.api+r.path("issues?type=issues&q=printer"), http.Header{}, "", &found)
	return len(found)
}

func (r giteaRepository) usePullRequest() []string {
	const number = "7" // issues and pull requests share their numbers
	canMerge := func() bool {
		var pull struct{ Mergeable bool }
		r.request(http.MethodGet, r.api+r.path("pulls/"+number), http.Header{}, "", &pull)
		return pull.Mergeable
	}
	return []string{
		fmt.Sprint("commit to a new branch: ", r.add(r.path("contents/plan"), object{"content": []byte("Text"), "branch": "main", "new_branch": "plan"})),
		fmt.Sprint("open a pull request: ", r.add(r.path("pulls"), object{"title": "Plan", "head": "plan", "base": "main"})),
		fmt.Sprint("it can be merged: ", awaitJobs(r.t, true, canMerge)),
	}
}

var pretalx = application{
	start: startPretalx,
	want:  []string{"ask for new passwords: map[302:8]", "users so far without exactly one mail: 0"},
}

// startPretalx starts the web server of a conference with SQLite, and the Celery worker that sends its mails.
func startPretalx(t *testing.T, redisAddr string) scenario {
	const usersPerRound, maxRounds = 8, 10
	folder, addr := t.TempDir(), freeAddrs(t, 1)[0]
	env := []string{
		"PYTHONPATH=" + installed("pretalx/python"), "PYTHONPYCACHEPREFIX=" + installed("bytecode"),
		"PRETALX_CONFIG_FILE=" + os.DevNull, "PRETALX_DATA_DIR=" + folder, "PRETALX_FILESYSTEM_STATIC=" + folder, "PRETALX_SITE_URL=http://" + addr,
		"PRETALX_REDIS=redis://" + redisAddr, "PRETALX_CELERY_BROKER=redis://" + redisAddr, "PRETALX_CELERY_BACKEND=redis://" + redisAddr,
		"PRETALX_DEBUG=true", // the worker logs the mails instead of sending them
	}
	python := func(args ...string) *exec.Cmd {
		return serverCommand(t, env, "python3.14", append([]string{"-m"}, args...)...)
	}
	run(t, python("pretalx", "migrate"))
	run(t, python("pretalx", "shell", "--unsafe-disable-scopes", "--command",
		fmt.Sprintf("from pretalx.person.models import User; User.objects.bulk_create(User(email=f'user{i}@example.org', code=f'U{i}') for i in range(%d))", usersPerRound*maxRounds)))
	worker := startServer(t, "the worker of pretalx", python("celery", "--app", "pretalx.celery_app", "worker", "--concurrency", "2"))
	awaitListener(t, startServer(t, "pretalx", python("pretalx", "runserver", "--noreload", addr)), addr)

	b := newBrowser(t)
	b.client.CheckRedirect = func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse }
	address := func(user int) string { return fmt.Sprintf("user%d@example.org", user) }
	users := 0
	return func(string) []string {
		asked := together(usersPerRound, func(i int) int {
			token := strings.Repeat("a", 32) // Django only compares the cookie with the field
			header := http.Header{"Content-Type": {"application/x-www-form-urlencoded"}, "Cookie": {"pretalx_csrftoken=" + token}}
			return b.post("http://"+addr+"/orga/reset/", header, url.Values{"login_email": {address(users + i)}, "csrfmiddlewaretoken": {token}}.Encode(), nil)
		})
		users += usersPerRound
		wrong := awaitJobs(t, 0, func() (wrong int) {
			log := worker.Stderr()
			for user := range users {
				if strings.Count(log, "To: "+address(user)) != 1 {
					wrong++
				}
			}
			return wrong
		})
		return []string{fmt.Sprint("ask for new passwords: ", asked), fmt.Sprint("users so far without exactly one mail: ", wrong)}
	}
}
