package main

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// defaultAddr is the default address of a node, for dynamo serve and for clients.
const defaultAddr = "127.0.0.1:7171"

const (
	// answerTimeout limits the time without any data from or to a node. It is longer than
	// the longest request.
	answerTimeout = 90 * time.Second
	// maxAnswer limits an answer, in bytes. It is enough for the merged siblings of several
	// nodes that were separated, with 32 MiB each, in base64.
	maxAnswer = 1 << 30
)

// request has the flags of the client commands.
type request struct {
	addr    string
	context string // of a write
	seen    string // context that a get must cover
	r, w    int
	ttl     string // of a put, as the user wrote it; the node parses it
	expires string
	timeout time.Duration
	quorum  string
	json    bool
	tls     security
	login   login
	silence time.Duration // replaces answerTimeout, unless it is 0
}

// registerAddr adds the flags of all client commands.
func (q *request) registerAddr(cmd *cobra.Command, jsonUsage string) {
	cmd.Flags().SortFlags = false
	cmd.Flags().StringVar(&q.addr, "addr", addrFromEnv(), "address (host:port or URL) of any node of the cluster; DYNAMO_ADDR sets the default")
	q.tls.registerClient(cmd)
	q.login.register(cmd)
	cmd.Flags().BoolVar(&q.json, "json", false, jsonUsage)
	cmd.PreRunE = func(*cobra.Command, []string) (err error) {
		if q.addr, err = parseAddr(q.addr, q.tls); err != nil {
			return exitf(exitUsage, "%w", err)
		}
		return nil
	}
}

// addrFromEnv returns the default address of a node.
func addrFromEnv() string {
	if addr := os.Getenv(envPrefix + "ADDR"); addr != "" {
		return addr
	}
	return defaultAddr
}

// register adds the flags of the commands for a key.
func (q *request) register(cmd *cobra.Command, jsonUsage string) {
	q.registerAddr(cmd, jsonUsage)
	flags := cmd.Flags()
	flags.StringVar(&q.quorum, "quorum", "", "quorum: sloppy, strict for owners only, local in this datacentre, or each for all of them (default: the node's setting)")
	flags.DurationVar(&q.timeout, "timeout", 0, "timeout of the request, 1ms to 1m (default: the node's setting)")
}

// registerWrite adds the flags of the commands that write.
func (q *request) registerWrite(cmd *cobra.Command, contextUsage string) {
	cmd.Flags().StringVar(&q.context, "context", "", contextUsage)
	cmd.Flags().IntVar(&q.w, "w", 0, "replicas that must store the write (default: the node's setting)")
}

// answer is the response of a node.
type answer struct {
	status  int
	context string
	time    string // timestamp of a single value
	expires string // when it ends; empty: never
	body    []byte
}

// write sends a PUT or DELETE. Without the flag --context it overwrites all stored
// versions. An empty context must not do that: it comes from a key that was never written,
// or from a command that has failed.
func (q *request) write(cmd *cobra.Command, method, key string, value []byte) error {
	query := url.Values{}
	if !cmd.Flags().Changed("context") {
		query.Set("overwrite", "true")
	}
	a, err := q.send(cmd, method, key, query, value)
	if err != nil || !q.json {
		return err
	}
	return printJSON(cmd, struct {
		Context string `json:"context"`
	}{a.context})
}

// send sends a request for a key. An error response is an error. A response with several
// siblings is not.
func (q *request) send(cmd *cobra.Command, method, key string, query url.Values, body []byte) (answer, error) {
	q.addChoices(cmd, query)
	if key == "" {
		return answer{}, usagef(cmd, "the key is empty; it must have 1 to 2048 bytes")
	}
	return q.do(cmd.Context(), method, keyURL(q.addr, key, query), body)
}

// addChoices adds the flags for the quorum and the timeout to a query, if they are set.
func (q *request) addChoices(cmd *cobra.Command, query url.Values) {
	flags := cmd.Flags()
	if flags.Changed("r") {
		query.Set("r", strconv.Itoa(q.r))
	}
	if flags.Changed("w") {
		query.Set("w", strconv.Itoa(q.w))
	}
	if flags.Changed("ttl") {
		query.Set("ttl", q.ttl)
	}
	if flags.Changed("expires") {
		query.Set("expires", q.expires)
	}
	if flags.Changed("quorum") {
		query.Set("quorum", q.quorum)
	}
	if flags.Changed("timeout") {
		query.Set("timeout", q.timeout.String())
	}
}

// keyURL returns the URL of a key. It needs both Path and RawPath to keep all bytes of the
// key.
func keyURL(addr, key string, query url.Values) *url.URL {
	return pathURL(addr, "/v1/kv/", key, query)
}

// pathURL returns the URL of a key below prefix.
func pathURL(addr, prefix, key string, query url.Values) *url.URL {
	return &url.URL{
		Scheme: "http", Host: addr,
		Path: prefix + key, RawPath: prefix + url.PathEscape(key),
		RawQuery: query.Encode(),
	}
}

// do sends a request and returns the response.
func (q *request) do(ctx context.Context, method string, u *url.URL, body []byte) (answer, error) {
	secure, err := q.tls.client()
	if err != nil {
		return answer{}, exitf(exitUsage, "%w", err)
	}
	var config *tls.Config
	if secure != nil {
		u.Scheme, config = "https", secure.Config()
	}
	user, err := q.login.credentials()
	if err == nil {
		err = user.CheckPath(q.addr, secure != nil)
	}
	if err != nil {
		return answer{}, exitf(exitUsage, "%w", err)
	}
	within, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	limit := cmp.Or(q.silence, answerTimeout)
	silence := time.AfterFunc(limit, func() { cancel(fmt.Errorf("no data was sent or received for %v", limit)) })
	defer silence.Stop()
	r, err := http.NewRequestWithContext(within, method, u.String(), bytes.NewReader(body))
	if err != nil {
		return answer{}, exitf(exitUsage, "the address %q is invalid: %w", q.addr, err)
	}
	r.URL = u // parsing the URL again would change some keys
	if r.ContentLength > 0 {
		r.Body = io.NopCloser(activityReader{r.Body, silence, limit})
	}
	if user.Name != "" {
		r.Header.Set("Authorization", user.Authorization())
	}
	if q.context != "" {
		r.Header.Set("Dynamo-Context", q.context)
	}
	if q.seen != "" {
		r.Header.Set("Dynamo-Seen", q.seen)
	}
	// Requests to nodes do not use a proxy.
	client := &http.Client{
		Transport:     &http.Transport{DisableKeepAlives: true, TLSClientConfig: config},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
	resp, err := client.Do(r)
	if err != nil {
		return answer{}, q.noAnswer(ctx, method, causeOf(within, err))
	}
	defer func() { _ = resp.Body.Close() }() // after reading only
	a := answer{
		status:  resp.StatusCode,
		context: resp.Header.Get("Dynamo-Context"),
		time:    resp.Header.Get("Dynamo-Timestamp"),
		expires: resp.Header.Get("Dynamo-Expires"),
	}
	if a.body, err = io.ReadAll(io.LimitReader(activityReader{resp.Body, silence, limit}, maxAnswer+1)); err != nil {
		return answer{}, q.noAnswer(ctx, method, causeOf(within, err))
	}
	if len(a.body) > maxAnswer {
		return answer{}, exitf(exitNotDone, "the answer has more than %d bytes; use another client, such as curl", maxAnswer)
	}
	return a, q.check(method, a)
}

// activityReader is a body that resets the timeout for silence when data arrives.
type activityReader struct {
	io.Reader
	silence *time.Timer
	limit   time.Duration
}

func (h activityReader) Read(b []byte) (int, error) {
	n, err := h.Reader.Read(b)
	if n > 0 {
		h.silence.Reset(h.limit)
	}
	return n, err
}

// causeOf returns the cause of ctx if it has ended, or else err.
func causeOf(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return err
}

// show sends a request for information about the cluster and prints the answer. With --json
// it prints the answer as it is. Otherwise it decodes the answer into into and prints the
// result of text.
func (q *request) show(cmd *cobra.Command, u *url.URL, into any, text func(coloured bool) string) error {
	a, err := q.do(cmd.Context(), http.MethodGet, u, nil)
	if err != nil {
		return err
	}
	if q.json {
		return write(cmd, a.body)
	}
	if err := q.decode(a, into); err != nil {
		return err
	}
	return write(cmd, []byte(text(colours(cmd.OutOrStdout()))))
}

// decode decodes the JSON of an answer.
func (q *request) decode(a answer, into any) error {
	if err := json.Unmarshal(a.body, into); err != nil {
		return exitf(exitUnreachable, "the server at %s is not a node of this database: %w", q.addr, err)
	}
	return nil
}

// parseAddr returns the host and port of a node. The text may also be a URL, as dynamo dev
// prints it. The TLS files decide about TLS, so a URL with https needs them.
func parseAddr(text string, files security) (string, error) {
	addr := text
	scheme, rest, isURL := strings.Cut(text, "://")
	if isURL && (scheme == "http" || scheme == "https") {
		addr = strings.TrimSuffix(rest, "/")
	}
	host, port, err := net.SplitHostPort(addr)
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	switch {
	case err != nil || strings.ContainsAny(host, "/@"):
		return "", fmt.Errorf("addr is %q; it must be host:port or http://host:port, such as %s", text, defaultAddr)
	case isURL && scheme == "https" && files == security{}:
		return "", fmt.Errorf("addr is %q, which needs TLS; set --tls-ca to the certificate authority of the nodes", text)
	}
	return addr, nil
}

// noAnswer returns the error of a request without a response. ctx is the context of the
// command.
func (q *request) noAnswer(ctx context.Context, method string, err error) error {
	if ctx.Err() != nil && method == http.MethodGet {
		return exitf(exitNotDone, "interrupted")
	}
	var dial *net.OpError
	if errors.As(err, &dial) && dial.Op == "dial" {
		why := ""
		if !errors.Is(err, syscall.ECONNREFUSED) {
			why = fmt.Sprintf(" (%v)", dial.Err)
		}
		return &exitError{
			code: exitUnreachable, err: fmt.Errorf("no node answers at %s%s", q.addr, why),
			hint: "Start a cluster with 'dynamo dev', or name the address of a node with --addr.",
		}
	}
	if unusable, ok := errors.AsType[*url.Error](err); ok {
		err = unusable.Err
	}
	hint := ""
	switch {
	case ctx.Err() != nil:
		err = errors.New("interrupted")
	case errors.Is(err, io.EOF) && q.tls == security{}:
		hint = "If the nodes use TLS, set --tls-ca to their certificate authority."
	}
	e := &exitError{code: exitUnreachable, hint: hint, err: fmt.Errorf("no answer from the node at %s: %w", q.addr, err)}
	switch method {
	case http.MethodGet:
	case http.MethodPost:
		e.code = exitUnknown
		e.hint = strings.TrimSpace("Repeat the command, because it may or may not have had an effect.\n" + hint)
	default:
		e.code = exitUnknown
		e.err = fmt.Errorf("no answer from the node at %s, so the write may or may not be stored: %w", q.addr, err)
	}
	return e
}

// check returns an error if the response is one.
func (q *request) check(method string, a answer) error {
	if a.status < 400 {
		return nil
	}
	var body struct {
		Error struct{ Code, Message, Outcome string }
	}
	if err := json.Unmarshal(a.body, &body); err != nil || body.Error.Code == "" {
		return exitf(exitUnreachable, "the server at %s is not a node of this database: status %d", q.addr, a.status)
	}
	e := &exitError{err: errors.New(body.Error.Message)}
	switch {
	case a.status == http.StatusNotFound && body.Error.Code == "not_found":
		e.code = exitNotFound
	case a.status == http.StatusUnauthorized:
		e.code, e.hint = exitUsage, "Set --credentials-file, or DYNAMO_CREDENTIALS to NAME:SECRET."
	case a.status < 500 && a.status != http.StatusConflict:
		e.code = exitUsage
	case method != http.MethodGet && body.Error.Outcome == "unknown", method == http.MethodPost && body.Error.Code == "timeout":
		e.code = exitUnknown
	default:
		e.code = exitNotDone
	}
	return e
}

// sibling is one of several values of a key, as JSON.
type sibling struct {
	Data      string `json:"data"` // base64
	Timestamp string `json:"timestamp"`
	Expires   string `json:"expires,omitempty"`
}

// found is the result of a get, as JSON. A node sends several siblings in this form, and
// --json prints it.
type found struct {
	Context  string    `json:"context"`
	Siblings []sibling `json:"siblings"`
}

// foundIn returns the result in a response to a get.
func foundIn(a answer) (found, error) {
	f := found{Context: a.context, Siblings: []sibling{}}
	switch a.status {
	case http.StatusOK:
		f.Siblings = append(f.Siblings, sibling{Data: base64.StdEncoding.EncodeToString(a.body), Timestamp: a.time, Expires: a.expires})
	case http.StatusMultipleChoices:
		if err := json.Unmarshal(a.body, &f); err != nil {
			return f, exitf(exitUnreachable, "the answer of the node is malformed: %w", err)
		}
	}
	return f, nil
}

// printJSON prints v as one line of JSON.
func printJSON(cmd *cobra.Command, v any) error {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("encode the output: %v", err)) // cannot happen for plain structs
	}
	return write(cmd, append(b, '\n'))
}

// oneLine reports whether s can be part of a command line in a message.
func oneLine(s string) bool { return len(s) <= 40 && !strings.ContainsAny(s, "\n\r\t'\"\\ ") }
