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

const (
	// reconnectPause is the time between two attempts to reach a node.
	reconnectPause = time.Second
	// watchSilence is the time after which a node counts as frozen. Nodes send a line every 5 s.
	watchSilence = 12 * time.Second
	// A watch stays at a node that is cut off for stayStep longer after each move that has not helped, up to maxStay.
	stayStep, maxStay = 2 * time.Second, 30 * time.Second
)

// watcher is a run of dynamo watch.
type watcher struct {
	request
	cmd      *cobra.Command
	progress bool       // --progress
	query    url.Values // with the latest cursor
	begun    bool       // a node has answered
	said     string     // the latest message about the state of the watch
	stuck    bool       // the latest line says that the node cannot keep the watch current
	moves    int        // away from such nodes, since one could
}

// watchLine is a line of a watch, as JSON.
type watchLine struct {
	listedRow
	Reset, Listed, Progress, Current bool
	CutOff                           bool `json:"cut_off"`
	Cursor                           string
	Error                            *nodehttp.Failure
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

If the node fails, hangs or is cut off from most replicas, the watch fails over
to another node in --addr, or reconnects. Where it cannot continue, it says so
and prints all rows again. These messages go to standard error, so scripts
should read --json.`,
		Example: `  dynamo watch inbox/ada
  dynamo watch devices --prefix eu/ --json`,
		Args: oneCollection,
	}
	w.Register(cmd, `print the lines of the node: {"reset":true}, rows as 'dynamo rows' does or with "deleted", and {"current":true,"cursor"}`)
	cmd.Flags().String("prefix", "", "only sort keys that begin with this text")
	cmd.Flags().String("cursor", "", "where to resume, from --json of an earlier watch with the same prefix")
	cmd.Flags().BoolVar(&w.progress, "progress", false, `with --json, also print {"listed":true,"cursor"} after the first rows, and {"progress":true,"cursor"}`)
	cmd.Flags().String("quorum", "", "strict: the first rows are those of a strict range; sloppy: those of one replica (default: the node's setting)")
	cmd.Flags().Int("r", 0, "replicas that must answer for the first rows, if the quorum is strict (default: the node's setting)")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		w.cmd, w.query, w.Silence = cmd, rangeQuery(cmd), watchSilence
		return w.run(args[0])
	}
	return cmd
}

// run watches until it is interrupted, which is no error.
func (w *watcher) run(collection string) error {
	// The node must know which cursors a script has, so ask for the lines listed and progress only if the script gets them.
	if w.progress || !w.JSON {
		w.query.Set("progress", "true")
	}
	for ctx := w.cmd.Context(); ; {
		var failed error // of the output
		leaves, stayUntil := false, time.Now().Add(min(time.Duration(w.moves)*stayStep, maxStay))
		r := requestOf(w.cmd, http.MethodGet, watchPath, collection, w.query)
		_, err := w.Lines(ctx, r, func(line []byte) bool {
			failed = w.take(line)
			leaves = w.stuck && time.Now().After(stayUntil)
			return failed == nil && !leaves
		})
		switch {
		case failed != nil || ctx.Err() != nil:
			return failed
		case !w.begun || cli.CodeOf(err) == cli.ExitUsage:
			return err
		}
		w.Demote()
		if leaves {
			w.moves++
			continue
		}
		w.say("Connection lost. Trying again.")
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
	w.stuck = line.CutOff || line.Error != nil
	switch {
	case line.Reset:
		if w.begun || w.query.Has("cursor") {
			w.say("The watch cannot continue where it was. All current rows follow.")
		}
		w.query.Del("cursor")
	case line.Cursor != "":
		w.takeCursor(&line)
	case line.Error != nil:
		w.say("Trying again: " + line.Error.Message)
	case !w.JSON:
		w.begun = true
		return cli.Write(w.cmd, line.line()+"\n")
	}
	w.begun = true
	if !w.JSON {
		return nil
	}
	return cli.Write(w.cmd, text)
}

// takeCursor notes the cursor of a line, and says where the watch stands.
func (w *watcher) takeCursor(line *watchLine) {
	w.query.Set("cursor", line.Cursor)
	if line.CutOff {
		w.say("The node is cut off from most replicas, so changes may be missing. Looking for another one.")
		return
	}
	w.moves = 0
	if line.Current {
		w.say("Up to date. Waiting for changes.")
	}
}

// say prints a message for people, unless it was the latest one.
func (w *watcher) say(message string) {
	if !w.JSON && message != w.said {
		_, _ = fmt.Fprintln(w.cmd.ErrOrStderr(), message) // the rows matter
	}
	w.said = message
}
