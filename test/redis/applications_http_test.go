package redis

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/dynamo-kv/dynamo/internal/ops/procs"
	"github.com/dynamo-kv/dynamo/test/internal/debian"
)

// browser sends requests to an application, and keeps its cookies.
type browser struct {
	t      *testing.T
	client *http.Client
}

func newBrowser(t *testing.T) browser {
	cookies, _ := cookiejar.New(nil) // it never fails
	return browser{t, &http.Client{Jar: cookies, Timeout: 3 * time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}}
}

// post sends a request, decodes the JSON of its response into reply unless that is nil, and returns the status. Any goroutine may
// call it: after an error it marks the test as failed, and returns 0.
func (b browser) post(target string, header http.Header, body string, reply any) (status int) {
	b.t.Helper()
	return b.request(http.MethodPost, target, header, body, reply)
}

// request is post with any method.
func (b browser) request(method, target string, header http.Header, body string, reply any) (status int) {
	b.t.Helper()
	status, text, err := b.send(method, target, header, body)
	if err == nil && reply != nil {
		err = json.Unmarshal(text, reply)
	}
	if err != nil {
		b.t.Errorf("%s answers %d with %s: %v", target, status, text, err)
		return 0
	}
	return status
}

func (b browser) send(method, target string, header http.Header, body string) (status int, text []byte, err error) {
	request, err := http.NewRequestWithContext(b.t.Context(), method, target, strings.NewReader(body))
	if err != nil {
		return 0, nil, err
	}
	request.Header = header
	response, err := b.client.Do(request)
	if err != nil {
		return 0, nil, err
	}
	text, err = io.ReadAll(response.Body)
	return response.StatusCode, text, errors.Join(err, response.Body.Close())
}

var liteLLM = application{
	start: startLiteLLM,
	want: []string{
		"a new key: map[200:5 429:7]",
		"the key of the first round: map[429:2]",
		"the second proxy has the cached response of the first: true",
	},
}

// startLiteLLM starts two proxies, which share a limit of five requests per API key.
func startLiteLLM(t *testing.T, redisAddr string) scenario {
	env := []string{
		"REDIS_URL=redis://" + redisAddr,
		"LITELLM_MASTER_KEY=sk-" + rand.Text(),
		"LITELLM_RATE_LIMIT_WINDOW_SIZE=86400", // no window ends during the test
		"PYTHONPATH=" + installed("python"), "PYTHONPYCACHEPREFIX=" + installed("bytecode"),

		// Without these, LiteLLM loads .env files, downloads files at its start, and may send telemetry.
		"LITELLM_MODE=PRODUCTION", "LITELLM_TELEMETRY_DISABLED=true", "HF_HUB_OFFLINE=1",
		"LITELLM_LOCAL_MODEL_COST_MAP=true", "LITELLM_LOCAL_ANTHROPIC_BETA_HEADERS=true", "LITELLM_LOCAL_AUTOROUTER_PRESETS=true",
		"LITELLM_LOCAL_BLOG_POSTS=true", "LITELLM_LOCAL_POLICY_TEMPLATES=true",
	}
	proxies := freeAddrs(t, 2)
	var starting []*procs.Process
	for _, addr := range proxies {
		host, port, err := net.SplitHostPort(addr)
		must(t, err)
		command := serverCommand(t, env, installed("python/bin/litellm"), "--config", "applications/litellm.yaml", "--host", host, "--port", port)
		starting = append(starting, startServer(t, "LiteLLM", command))
	}
	for i, proxy := range starting {
		awaitListener(t, proxy, proxies[i])
	}

	b := newBrowser(t)
	ask := func(proxy, key, question string) (status int, responseID string) {
		header := http.Header{"Authorization": {"Bearer sk-" + key}, "Content-Type": {"application/json"}}
		body := fmt.Sprintf(`{"model": "mock", "messages": [{"role": "user", "content": %q}]}`, question)
		var reply struct{ ID string }
		status = b.post("http://"+proxy+"/v1/chat/completions", header, body, &reply)
		return status, reply.ID
	}
	askBoth := func(key string, requests int) map[int]int {
		return together(requests, func(i int) int {
			status, _ := ask(proxies[i%2], key, fmt.Sprint(key, i))
			return status
		})
	}
	return func(round string) []string {
		newKey := askBoth(round, 12)
		oldKey := askBoth(firstRound, 2)

		// A proxy caches a response after it has sent it. Each question is new, or the second proxy would cache its own response.
		cached := false
		for i := 0; i < 20 && !cached; i++ {
			question := fmt.Sprint(round, "-cache-", i)
			_, first := ask(proxies[0], question, question)
			ask(proxies[0], question, question)
			_, second := ask(proxies[1], question, question)
			cached = first != "" && first == second
		}
		return []string{
			fmt.Sprint("a new key: ", newKey),
			fmt.Sprint("the key of the first round: ", oldKey),
			fmt.Sprint("the second proxy has the cached response of the first: ", cached),
		}
	}
}

var mediaWiki = application{
	start: startMediaWiki,
	want: []string{
		"create an account: PASS", "log in: PASS", "logged in: true",
		"edit: Success", "read: <p>Version 1\n</p>",
		"edit: Success", "read: <p>Version 2\n</p>",
		"edit: Success", "read: <p>Version 3\n</p>",
		"edit: ratelimited", "read: <p>Version 3\n</p>",
		"concurrent guesses: map[wrongpassword:6]", "one more guess: login-throttled",
		"concurrent visits: map[true <p>Version 3\n</p>:4]",
		"logged in since the first round: true",
		"edits: Success Success Success", "pages in the category: 0", "after the jobs: 1", "jobs left: 0",
	},
}

const wikiPassword = "correct horse battery"

// startMediaWiki installs a wiki with SQLite, and serves it with two of PHP's web servers. Each request has a new connection to Redis.
func startMediaWiki(t *testing.T, redisAddr string) scenario {
	code, folder, addrs := installed("debian/usr/share/mediawiki"), t.TempDir(), freeAddrs(t, 2)
	sites := []string{"http://" + addrs[0], "http://" + addrs[1]}
	run(t, serverCommand(t, nil, "php", code+"/maintenance/install.php", "--dbtype", "sqlite", "--dbpath", folder, "--confpath", folder,
		"--server", sites[0], "--scriptpath", "", "--skins", "Vector", "--pass", wikiPassword, "Wiki", "Admin"),
		"MW_CONFIG_FILE="+folder+"/LocalSettings.php")
	settings, err := filepath.Abs("applications/mediawiki.php")
	must(t, err)
	env := []string{"MW_CONFIG_FILE=" + settings, "WIKI=" + folder, "REDIS_ADDR=" + redisAddr}
	for _, addr := range addrs {
		awaitListener(t, startServer(t, "MediaWiki", serverCommand(t, env, "php", "-d", "opcache.enable_cli=1", "-S", addr, "-t", code)), addr)
	}

	maintain := func(script string) string {
		return run(t, serverCommand(t, nil, "php", code+"/maintenance/"+script), env...)
	}

	users := map[string]wikiUser{}
	return func(round string) []string {
		user := wikiUser{newBrowser(t), sites[0], "User " + round}
		users[round] = user
		results := []string{
			"create an account: " + user.createAccount(),
			"log in: " + user.logIn(wikiPassword),
			fmt.Sprint("logged in: ", user.isLoggedIn()),
		}
		for version := 1; version <= 4; version++ {
			results = append(results, "edit: "+user.edit(round, fmt.Sprint("Version ", version)), "read: "+user.read(round))
		}
		guess := func(i int) string { return wikiUser{newBrowser(t), sites[i%2], user.name}.logIn("wrong") }
		visit := func(i int) string {
			tab := wikiUser{user.browser, sites[i%2], user.name}
			return fmt.Sprint(tab.isLoggedIn(), " ", tab.read(round))
		}
		// MediaWiki checks and counts in two steps, so concurrent guesses could exceed the limit with Redis too. These only
		// reach it, and a lost count would allow one more.
		results = append(results,
			fmt.Sprint("concurrent guesses: ", together(6, guess)), "one more guess: "+guess(0),
			fmt.Sprint("concurrent visits: ", together(4, visit)),
			fmt.Sprint("logged in since the first round: ", users[firstRound].isLoggedIn()))

		editor := wikiUser{newBrowser(t), sites[1], "Editor " + round}
		return append(results, editor.categorize(round, maintain)...)
	}
}

// categorize adds a category to a template. Only a job adds the page that uses the template to that category.
func (u wikiUser) categorize(name string, maintain func(script string) (output string)) []string {
	u.createAccount()
	u.logIn(wikiPassword)
	template := "Template:" + name
	edits := []string{u.edit(template, "Text"), u.edit("About "+name, "{{"+name+"}}")}
	maintain("runJobs.php") // the jobs of the earlier edits would find the category too
	edits = append(edits, u.edit(template, "<includeonly>[[Category:"+name+"]]</includeonly>"))

	pages := func() int {
		return len(u.call("query", "list", "categorymembers", "cmtitle", "Category:"+name).Query.CategoryMembers)
	}
	before := pages()
	maintain("runJobs.php")
	return []string{
		"edits: " + strings.Join(edits, " "),
		fmt.Sprint("pages in the category: ", before), fmt.Sprint("after the jobs: ", pages()),
		"jobs left: " + strings.TrimSpace(maintain("showJobs.php")),
	}
}

// wikiUser uses the API of MediaWiki in one session.
type wikiUser struct {
	browser
	site, name string
}

// wikiReply has the parts of the API's replies that the scenario reads.
type wikiReply struct {
	Error                      struct{ Code string }
	CreateAccount, ClientLogin struct{ Status, MessageCode string }
	Edit                       struct{ Result string }
	Parse                      struct{ Text string }
	Query                      struct {
		Tokens          map[string]string
		UserInfo        struct{ Name string }
		CategoryMembers []struct{ Title string }
	}
}

// call sends an action with the names and values of its parameters.
func (u wikiUser) call(action string, parameters ...string) (reply wikiReply) {
	form := url.Values{"action": {action}, "format": {"json"}, "formatversion": {"2"}}
	for i := 0; i < len(parameters); i += 2 {
		form.Set(parameters[i], parameters[i+1])
	}
	u.post(u.site+"/api.php", http.Header{"Content-Type": {"application/x-www-form-urlencoded"}}, form.Encode(), &reply)
	return reply
}

// token returns a token against forged requests, which the session stores.
func (u wikiUser) token(kind string) string {
	return u.call("query", "meta", "tokens", "type", kind).Query.Tokens[kind+"token"]
}

func (u wikiUser) createAccount() string {
	reply := u.call("createaccount", "username", u.name, "password", wikiPassword, "retype", wikiPassword,
		"createreturnurl", u.site, "createtoken", u.token("createaccount"))
	return cmp.Or(reply.Error.Code, reply.CreateAccount.MessageCode, reply.CreateAccount.Status)
}

func (u wikiUser) logIn(password string) string {
	reply := u.call("clientlogin", "username", u.name, "password", password, "loginreturnurl", u.site, "logintoken", u.token("login"))
	return cmp.Or(reply.Error.Code, reply.ClientLogin.MessageCode, reply.ClientLogin.Status)
}

func (u wikiUser) isLoggedIn() bool {
	return u.call("query", "meta", "userinfo").Query.UserInfo.Name == u.name
}

func (u wikiUser) edit(page, text string) string {
	reply := u.call("edit", "title", page, "text", text, "assert", "user", "token", u.token("csrf"))
	return cmp.Or(reply.Error.Code, reply.Edit.Result)
}

// read returns the HTML of a page, which comes from the parser cache.
func (u wikiUser) read(page string) string {
	reply := u.call("parse", "page", page, "prop", "text", "wrapoutputclass", "")
	html, _, _ := strings.Cut(reply.Parse.Text, "\n<!--") // statistics follow
	return cmp.Or(reply.Error.Code, html)
}

var rspamd = application{
	start: startRspamd,
	want: []string{
		"Ann: map[no action:12]", `Ann: map[soft reject Ratelimit "sender" exceeded:4]`,
		"Bob: map[no action:8]", `Bob: map[soft reject Ratelimit "recipient" exceeded:4]`,
		`Ann of the first round: map[soft reject Ratelimit "sender" exceeded:4]`,
	},
}

// startRspamd starts two servers, which share the limits of three mails per sender and five per recipient.
func startRspamd(t *testing.T, redisAddr string) scenario {
	// Rspamd needs a name server, and would otherwise take that of the machine. This one never answers.
	nameServer, err := new(net.ListenConfig).ListenPacket(t.Context(), "udp", procs.AnyPort)
	must(t, err)
	t.Cleanup(func() { _ = nameServer.Close() })

	var servers []string
	for range 2 {
		addr, share := freeAddrs(t, 1)[0], installed("debian/usr/share/rspamd")
		args := []string{"--no-fork", "--config", "applications/rspamd.conf"}
		for _, variable := range []string{
			"LISTEN=" + addr, "REDIS=" + redisAddr, "NAMESERVER=" + nameServer.LocalAddr().String(), "DBDIR=" + t.TempDir(),
			"SHAREDIR=" + share, "PLUGINSDIR=" + share + "/plugins", "LUALIBDIR=" + share + "/lualib", "RULESDIR=" + share + "/rules",
		} {
			args = append(args, "--var", variable)
		}
		if os.Geteuid() == 0 {
			args = append(args, "--insecure") // the unpacked package has created no user for the workers
		}
		command := debian.Command(context.WithoutCancel(t.Context()), installed("debian"), "usr/bin/rspamd", args...)
		awaitListener(t, startServer(t, "Rspamd", command), addr)
		servers = append(servers, addr)
	}

	// send scans some mails from each of four senders with the same name at once. Each sender has one recipient.
	const senders = 4
	b := newBrowser(t)
	send := func(mails int, sender, recipient string) string {
		return fmt.Sprint(together(senders*mails, func(i int) string {
			suffix := fmt.Sprint(i/mails, "@example.org")
			header := http.Header{"From": {sender + suffix}, "Rcpt": {recipient + suffix}}
			var reply struct {
				Action, Error string
				Messages      map[string]string
			}
			b.post("http://"+servers[i%2]+"/checkv2", header, "Subject: Lunch\r\n\r\nAt noon?\r\n", &reply)
			return strings.TrimSpace(reply.Action + reply.Error + " " + reply.Messages["smtp_message"])
		}))
	}
	// Rspamd checks and counts in two steps, so concurrent mails could exceed a limit with Redis too. These only reach it, and a
	// lost count would allow one more.
	return func(round string) []string {
		ann, bob, carl := "ann-"+round, "bob-"+round, "carl-"+round
		return []string{
			"Ann: " + send(3, ann, carl), "Ann: " + send(1, ann, carl),
			"Bob: " + send(2, bob, carl), "Bob: " + send(1, bob, carl),
			"Ann of the first round: " + send(1, "ann-"+firstRound, "dora-"+round),
		}
	}
}
