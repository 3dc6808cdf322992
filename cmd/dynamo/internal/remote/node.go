package remote

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
	"github.com/dynamo-kv/dynamo/internal/osutil/oserr"
)

const (
	// answerTimeout limits the time without any data from or to a node. It is longer than
	// the longest request.
	answerTimeout = 90 * time.Second
	// maxAnswer limits an answer, in bytes. It is enough for the merged siblings of several
	// nodes that were separated, with 32 MiB each, in base64.
	maxAnswer = 1 << 30

	tlsHint    = "If the nodes use TLS, set --tls-ca to their certificate authority."
	secretHint = "On a node of a cluster with a secret, --secret-file supplies the authority and the password of the user default."
)

// Node is the node that a command asks, with the flags of all client commands. If there are several addresses, it is one
// that serves, and another one when that fails. Several goroutines may send requests at once.
type Node struct {
	Addrs   []string      // at least one
	JSON    bool          // print JSON
	Silence time.Duration // replaces answerTimeout, unless it is 0
	Access  Access

	mu      sync.Mutex // guards the fields below
	chosen  int        // index of the address in use
	checked bool       // it has been chosen, and has not failed since
}

// Register adds the flags.
func (n *Node) Register(cmd *cobra.Command, jsonUsage string) {
	cmd.Flags().SortFlags = false
	list := cmd.Flags().String("addr", AddrFromEnv(), AddrUsage)
	n.Access.Register(cmd)
	cmd.Flags().BoolVar(&n.JSON, "json", false, jsonUsage)
	cmd.PreRunE = func(*cobra.Command, []string) (err error) {
		n.Addrs, err = n.Access.ParseAddrs(*list)
		return cli.Exit(cli.ExitUsage, err)
	}
}

// Addr returns the address that has got the latest request.
func (n *Node) Addr() string {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.Addrs[n.chosen]
}

// Do sends a request to the node. If the node answers with an error, Do returns both. Several siblings
// are no error. If the node is gone or does not serve, Do goes on with another one, unless the request may have changed
// something.
func (n *Node) Do(ctx context.Context, r *nodehttp.Request) (nodehttp.Answer, error) {
	return n.Lines(ctx, r, nil)
}

// Lines is Do for an answer without an end. It calls take with each line of an answer that is no error, until take returns false
// or the connection ends. A nil take reads the whole answer.
func (n *Node) Lines(ctx context.Context, r *nodehttp.Request, take func(line []byte) bool) (nodehttp.Answer, error) {
	o, err := n.Access.Options()
	if err != nil {
		return nodehttp.Answer{}, cli.Exit(cli.ExitUsage, err)
	}
	o.Silence = cmp.Or(n.Silence, answerTimeout)
	r.Method = cmp.Or(r.Method, http.MethodGet)
	for left := len(n.Addrs) - 1; ; left-- {
		if r.Addr, err = n.address(ctx, o); err != nil {
			return nodehttp.Answer{}, err
		}
		a, err := n.send(ctx, o, r, take)
		if err == nil || !isDown(a, err) {
			return a, err
		}
		n.mu.Lock()
		n.checked = false
		n.mu.Unlock()
		proxied := a.Status != 0 && a.Failure().Code == "" // a proxy that answers 502 may have passed the request on
		if left == 0 || cli.CodeOf(err) == cli.ExitUnknown || proxied && r.Method != http.MethodGet {
			return a, err
		}
	}
}

// Demote makes the address in use the last one to try. No request may be under way.
func (n *Node) Demote() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.Addrs = slices.Concat(n.Addrs[n.chosen+1:], n.Addrs[:n.chosen+1])
	n.chosen, n.checked = 0, false
}

// address returns the address for the next request.
func (n *Node) address(ctx context.Context, o nodehttp.Options) (addr string, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if len(n.Addrs) > 1 && !n.checked {
		n.chosen, err = n.Choose(ctx, o)
		n.checked = err == nil
	}
	return n.Addrs[n.chosen], err
}

// isDown reports whether a request has failed because of the node that has got it, so that another node may do better.
func isDown(a nodehttp.Answer, err error) bool {
	if code := a.Failure().Code; code != "" {
		return code == "not_ready" || code == "stopped"
	}
	return cli.CodeOf(err) == cli.ExitUnreachable || cli.CodeOf(err) == cli.ExitUnknown
}

// send sends a request to its address.
func (n *Node) send(ctx context.Context, o nodehttp.Options, r *nodehttp.Request, take func(line []byte) bool) (nodehttp.Answer, error) {
	a, err := nodehttp.New(o).Lines(ctx, r, maxAnswer, take)
	switch {
	case errors.As(err, &nodehttp.InvalidError{}):
		return nodehttp.Answer{}, cli.Exit(cli.ExitUsage, err)
	case errors.Is(err, nodehttp.ErrTooLarge):
		return nodehttp.Answer{}, cli.Exitf(cli.ExitNotDone, "the answer has more than %d bytes; use another client, such as curl", maxAnswer)
	case err != nil:
		return nodehttp.Answer{}, n.noAnswer(ctx, r, err)
	}
	return a, check(r, a)
}

// Fetch is like Do, and also decodes the answer.
func (n *Node) Fetch(ctx context.Context, r *nodehttp.Request, into any) (nodehttp.Answer, error) {
	a, err := n.Do(ctx, r)
	if err == nil {
		err = n.Decode(a, into)
	}
	return a, err
}

// Decode decodes the JSON of an answer.
func (n *Node) Decode(a nodehttp.Answer, into any) error {
	if err := json.Unmarshal(a.Body, into); err != nil {
		return cli.Exitf(cli.ExitUnreachable, "the server at %s is not a node of this database: %w", n.Addr(), err)
	}
	return nil
}

// Print prints an answer as it is with --json, and otherwise the result of text.
func (n *Node) Print(cmd *cobra.Command, a nodehttp.Answer, text func(coloured bool) string) error {
	if n.JSON {
		return cli.Write(cmd, a.Body)
	}
	return cli.Write(cmd, text(cli.Colours(cmd.OutOrStdout())))
}

// Show sends a request and prints the answer like Print. Without --json it decodes the answer first.
func (n *Node) Show(cmd *cobra.Command, r *nodehttp.Request, into any, text func(coloured bool) string) error {
	a, err := n.Do(cmd.Context(), r)
	if err == nil && !n.JSON {
		err = n.Decode(a, into)
	}
	if err != nil {
		return err
	}
	return n.Print(cmd, a, text)
}

// noAnswer returns the error of a request without a response. ctx is the context of the
// command.
func (n *Node) noAnswer(ctx context.Context, r *nodehttp.Request, err error) error {
	if ctx.Err() != nil && r.Method == http.MethodGet {
		return cli.Exitf(cli.ExitNotDone, "interrupted")
	}
	if dial := nodehttp.DialError(err); dial != nil {
		why := ""
		if !oserr.Is(err, syscall.ECONNREFUSED) {
			why = fmt.Sprintf(" (%v)", dial)
		}
		hint := "Start the node, or name other nodes with --addr, separated by commas."
		if len(n.Addrs) == 1 && r.Addr == cli.DefaultAddr && !n.Access.HasTLS() { // the user may have no cluster yet
			hint = "Start a cluster with 'dynamo dev', or name your cluster's nodes with --addr, separated by commas."
		}
		return &cli.Error{Code: cli.ExitUnreachable, Err: fmt.Errorf("no node answers at %s%s", r.Addr, why), Hint: hint}
	}
	hint := ""
	switch {
	case ctx.Err() != nil:
		err = errors.New("interrupted")
	case errors.Is(err, io.EOF) && !n.Access.HasTLS():
		hint = tlsHint
	}
	e := &cli.Error{Code: cli.ExitUnreachable, Hint: hint, Err: fmt.Errorf("no answer from the node at %s: %w", r.Addr, err)}
	switch {
	case r.Method == http.MethodGet:
	case changesCluster(r):
		e.Code = cli.ExitUnknown
		e.Hint = strings.TrimSpace("Repeat the command, because it may or may not have had an effect.\n" + hint)
	default:
		e.Code = cli.ExitUnknown
		e.Err = fmt.Errorf("no answer from the node at %s, so the write may or may not be stored: %w", r.Addr, err)
	}
	return e
}

// changesCluster reports whether a request is an operator's change, which can be repeated, unlike the change of a key.
func changesCluster(r *nodehttp.Request) bool { return r.Method == http.MethodPost && r.Key == "" }

// check returns an error if the response is one.
func check(r *nodehttp.Request, a nodehttp.Answer) error {
	if a.Status < 400 {
		return nil
	}
	f := a.Failure()
	if f.Code == "" {
		return cli.Exitf(cli.ExitUnreachable, "the server at %s is not a node of this database: status %d", r.Addr, a.Status)
	}
	e := &cli.Error{Err: errors.New(f.Message)}
	switch {
	case a.Status == http.StatusNotFound && f.Code == "not_found":
		e.Code = cli.ExitNotFound
	case f.Code == "condition_failed":
		e.Code = cli.ExitCondition
	case a.Header.Get("Upgrade") != "": // the node demands TLS
		e.Code, e.Hint = cli.ExitUnreachable, tlsHint+"\n"+secretHint
	case a.Status == http.StatusUnauthorized:
		e.Code, e.Hint = cli.ExitUsage, "Set --credentials-file, or DYNAMO_CREDENTIALS to NAME:SECRET.\n"+secretHint
	case a.Status < 500 && a.Status != http.StatusConflict:
		e.Code = cli.ExitUsage
	case r.Method != http.MethodGet && f.Outcome == "unknown", changesCluster(r) && f.Code == "timeout":
		e.Code = cli.ExitUnknown
	default:
		e.Code = cli.ExitNotDone
	}
	return e
}
