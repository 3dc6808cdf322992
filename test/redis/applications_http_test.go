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
	cookies, err := cookiejar.New(nil)
	must(t, err)
	return browser{t, &http.Client{Jar: cookies, Timeout: 3 * time.Minute, Transport: &http.Transport{DisableKeepAlives: true}}}
}

// post sends a request, decodes the JSON of its response into reply, and returns the status.
func (b browser) post(target string, header http.Header, body string, reply any) (status int) {
	b.t.Helper()
	request, err := http.NewRequestWithContext(b.t.Context(), http.MethodPost, target, strings.NewReader(body))
	must(b.t, err)
	request.Header = header
	response, err := b.client.Do(request)
	must(b.t, err)
	text, err := io.ReadAll(response.Body)
	must(b.t, errors.Join(err, response.Body.Close()))
	if err := json.Unmarshal(text, reply); err != nil {
		b.t.Fatalf("%s answers %d with %s: %v", target, response.StatusCode, text, err)
	}
	return response.StatusCode
}

var liteLLM = application{
	start: startLiteLLM,
	want: []string{
		"a new key: [200 200 200 200 200 429 429 429 429 429 429 429]",
		"the key of the first round: [429 429]",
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
	var proxies []string
	for range 2 {
		addr := freeAddrs(t, 1)[0]
		host, port, err := net.SplitHostPort(addr)
		must(t, err)
		command := serverCommand(t, env, "python3", installed("python/bin/litellm"), "--config", "applications/litellm.yaml", "--host", host, "--port", port)
		awaitListener(t, startServer(t, "LiteLLM", command), addr)
		proxies = append(proxies, addr)
	}

	b := newBrowser(t)
	ask := func(proxy, key, question string) (status int, responseID string) {
		header := http.Header{"Authorization": {"Bearer sk-" + key}, "Content-Type": {"application/json"}}
		body := fmt.Sprintf(`{"model": "mock", "messages": [{"role": "user", "content": %q}]}`, question)
		var reply struct{ ID string }
		status = b.post("http://"+proxy+"/v1/chat/completions", header, body, &reply)
		return status, reply.ID
	}
	alternate := func(key string, requests int) (statuses []int) {
		for i := range requests {
			status, _ := ask(proxies[i%2], key, fmt.Sprint(key, i))
			statuses = append(statuses, status)
		}
		return statuses
	}
	return func(round string) []string {
		newKey := alternate(round, 12)
		oldKey := alternate(firstRound, 2)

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
		"guess: wrongpassword", "guess: wrongpassword", "guess: login-throttled",
		"logged in since the first round: true",
	},
}

const wikiPassword = "correct horse battery"

// startMediaWiki installs a wiki with SQLite, and serves it with PHP's web server. Each request has a new connection to Redis.
func startMediaWiki(t *testing.T, redisAddr string) scenario {
	code, folder, addr := installed("debian/usr/share/mediawiki"), t.TempDir(), freeAddrs(t, 1)[0]
	run(t, serverCommand(t, nil, "php", code+"/maintenance/install.php", "--dbtype", "sqlite", "--dbpath", folder, "--confpath", folder,
		"--server", "http://"+addr, "--scriptpath", "", "--skins", "Vector", "--pass", wikiPassword, "Wiki", "Admin"),
		"MW_CONFIG_FILE="+folder+"/LocalSettings.php")
	settings, err := filepath.Abs("applications/mediawiki.php")
	must(t, err)
	env := []string{"MW_CONFIG_FILE=" + settings, "WIKI=" + folder, "REDIS_ADDR=" + redisAddr}
	awaitListener(t, startServer(t, "MediaWiki", serverCommand(t, env, "php", "-d", "opcache.enable_cli=1", "-S", addr, "-t", code)), addr)

	users := map[string]wikiUser{}
	return func(round string) []string {
		user := wikiUser{newBrowser(t), "http://" + addr, "User " + round}
		users[round] = user
		results := []string{
			"create an account: " + user.createAccount(),
			"log in: " + user.logIn(wikiPassword),
			fmt.Sprint("logged in: ", user.isLoggedIn()),
		}
		for version := 1; version <= 4; version++ {
			results = append(results, "edit: "+user.edit(round, fmt.Sprint("Version ", version)), "read: "+user.read(round))
		}
		for range 3 {
			stranger := wikiUser{newBrowser(t), user.site, user.name}
			results = append(results, "guess: "+stranger.logIn("wrong"))
		}
		return append(results, fmt.Sprint("logged in since the first round: ", users[firstRound].isLoggedIn()))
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
		Tokens   map[string]string
		UserInfo struct{ Name string }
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
		"Ann: no action", "Ann: no action", "Ann: no action", `Ann: soft reject Ratelimit "sender" exceeded`,
		"Bob: no action", "Bob: no action", `Bob: soft reject Ratelimit "recipient" exceeded`,
		`Ann of the first round: soft reject Ratelimit "sender" exceeded`,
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

	b, mails := newBrowser(t), 0
	scan := func(sender, recipient string) string {
		mails++
		header := http.Header{"From": {sender + "@example.org"}, "Rcpt": {recipient + "@example.org"}}
		var reply struct {
			Action, Error string
			Messages      map[string]string
		}
		b.post("http://"+servers[mails%2]+"/checkv2", header, "Subject: Lunch\r\n\r\nAt noon?\r\n", &reply)
		return strings.TrimSpace(reply.Action + reply.Error + " " + reply.Messages["smtp_message"])
	}
	return func(round string) (results []string) {
		for range 4 {
			results = append(results, "Ann: "+scan("ann-"+round, "carl-"+round))
		}
		for range 3 {
			results = append(results, "Bob: "+scan("bob-"+round, "carl-"+round))
		}
		return append(results, "Ann of the first round: "+scan("ann-"+firstRound, "dora-"+round))
	}
}
