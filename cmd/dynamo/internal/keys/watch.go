package keys

import (
	"fmt"
	"net/http"
	"net/url"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// reconnectPause is the time between two attempts to reach a node.
const reconnectPause = time.Second

// watcher is a run of dynamo watch.
type watcher struct {
	request
	cmd   *cobra.Command
	query url.Values // with the latest cursor
	begun bool       // a node has answered
	said  string     // the latest message about the state of the watch
}

// watchLine is a line of a watch, as JSON.
type watchLine struct {
	listedRow
	Reset, Current bool
	Cursor         string
	Error          *nodehttp.Failure
}

// newWatch returns the command dynamo watch.
func newWatch() *cobra.Command {
	var w watcher
	cmd := &cobra.Command{
		Use:   "watch COLLECTION",
		Short: "Print the rows of a collection, and then each change",
		Long: `Print the rows of a collection like 'dynamo rows', and then each row that
changes, is deleted or expires, until you press Ctrl-C. That includes rows that
arrive late, after a network partition. A row may be repeated, or skip values.

If the node fails, the watch goes on at another one of --addr, or when the node
is back. Where it cannot continue, it says so and prints all rows again. These
messages go to standard error, so scripts should read --json.`,
		Example: `  dynamo watch inbox/ada
  dynamo watch devices --prefix eu/ --json`,
		Args: oneCollection,
	}
	w.Register(cmd, `print the lines of the node: {"reset":true}, rows as 'dynamo rows' does or with "deleted", and {"current":true,"cursor"}`)
	cmd.Flags().String("prefix", "", "only sort keys that begin with this text")
	cmd.Flags().String("cursor", "", "where to go on, from --json of an earlier watch with the same prefix")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		w.cmd, w.query = cmd, rangeQuery(cmd)
		return w.run(args[0])
	}
	return cmd
}

// run watches until it is interrupted, which is no error.
func (w *watcher) run(collection string) error {
	for ctx := w.cmd.Context(); ; {
		var failed error // of the output
		r := requestOf(w.cmd, http.MethodGet, watchPath, collection, w.query)
		a, err := w.Lines(ctx, r, func(line []byte) bool {
			failed = w.take(line)
			return failed == nil
		})
		switch {
		case failed != nil || ctx.Err() != nil:
			return failed
		case !w.begun || cli.CodeOf(err) == cli.ExitUsage:
			return w.blameRelease(r, a, err)
		}
		w.say("The connection is lost. Trying again.")
		select {
		case <-ctx.Done():
		case <-time.After(reconnectPause):
		}
	}
}

// take prints a line, and notes where the watch can go on.
func (w *watcher) take(text []byte) error {
	var line watchLine
	if err := w.Decode(nodehttp.Answer{Body: text}, &line); err != nil {
		return err
	}
	switch {
	case line.Reset:
		if w.begun || w.query.Has("cursor") {
			w.say("The watch cannot continue where it was. All present rows follow.")
		}
		w.query.Del("cursor")
	case line.Current:
		w.query.Set("cursor", line.Cursor)
		w.say("Up to date. Waiting for changes.")
	case line.Error != nil:
		w.say("Trying again: " + line.Error.Message)
	case !w.JSON:
		w.begun = true
		return cli.Write(w.cmd, line.line()+"\n")
	}
	if w.begun = true; !w.JSON {
		return nil
	}
	return cli.Write(w.cmd, text)
}

// say prints a message for people, unless it was the latest one.
func (w *watcher) say(message string) {
	if !w.JSON && message != w.said {
		_, _ = fmt.Fprintln(w.cmd.ErrOrStderr(), message) // the rows matter
	}
	w.said = message
}
