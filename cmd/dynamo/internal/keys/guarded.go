package keys

import (
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/model/nodestatus"
	"github.com/dynamo-kv/dynamo/internal/net/nodehttp"
)

// registerGuarded adds the flags for guarded keys.
func (q *request) registerGuarded(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&q.guarded, "guarded", false, "use guarded keys, which are linearizable and support compare-and-set; they are separate from ordinary keys")
	cmd.Flags().IntVar(&q.database, "db", int(kvstore.DefaultDatabase.Number()), "with --guarded: the database, 0 to 15")
}

// registerConditions adds the flags for the condition of a write.
func (q *request) registerConditions(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&q.ifMissing, "if-missing", false, "with --guarded: only if the key does not exist")
	cmd.Flags().BoolVar(&q.ifExists, "if-exists", false, "with --guarded: only if the key exists")
	cmd.Flags().StringVar(&q.ifVersion, "if-version", "", "with --guarded: only if the key has this version; 0 means that it does not exist")
}

// checkKind refuses the flags for the other kind of key. Ignoring one could turn a conditional write into an overwrite.
func (q *request) checkKind(cmd *cobra.Command) error {
	others, why := []string{"db", "if-missing", "if-exists", "if-version"}, "needs --guarded"
	if q.guarded && cmd.Flags().Changed("row") {
		return cli.Usagef(cmd, "--row and --guarded are mutually exclusive, because rows have no conditional writes")
	}
	if q.guarded && cmd.Flags().Changed("window") {
		return cli.Usagef(cmd, "--window and --guarded are mutually exclusive, because only ordinary counters have windows")
	}
	if q.guarded {
		others = []string{"context", "seen", "r", "w", "quorum", "repair", "latest", "idempotency-key"}
		why = "does not apply to guarded keys, which have no siblings and always need a majority of their owners"
	}
	for _, name := range others {
		if cmd.Flags().Changed(name) {
			return cli.Usagef(cmd, "--%s %s", name, why)
		}
	}
	return nil
}

// sendGuarded sends a request for a guarded key, with the condition of the flags. It returns the version in the answer.
func (q *request) sendGuarded(cmd *cobra.Command, method, key string, value []byte) (a nodehttp.Answer, version uint64, err error) {
	r := requestOf(cmd, method, nodehttp.GuardedPath, key, queryOf(cmd))
	r.Body = value
	switch {
	case q.ifMissing && cmd.Flags().Changed("if-version"):
		return a, 0, cli.Usagef(cmd, "--if-missing and --if-version are mutually exclusive")
	case q.ifExists && (q.ifMissing || cmd.Flags().Changed("if-version")):
		return a, 0, cli.Usagef(cmd, "--if-exists cannot be combined with other conditions; use one of them")
	case q.ifExists:
		r.IfExists()
	case q.ifMissing:
		r.IfMissing()
	case cmd.Flags().Changed("if-version"):
		if version, err = strconv.ParseUint(strings.Trim(q.ifVersion, " \t\r\n\""), 10, 63); err != nil {
			return a, 0, cli.Usagef(cmd, "if-version is %q; it must be a version that put or get has printed", q.ifVersion)
		}
		r.IfVersion(version)
	}
	if a, err = q.send(cmd, r); err != nil {
		return a, 0, err
	}
	version, err = a.Version()
	return a, version, cli.Exit(cli.ExitUnreachable, err)
}

// versionJSON is the result of a write of a guarded key, as JSON.
type versionJSON struct {
	Version uint64 `json:"version,string"`
}

// writeGuarded sends a PUT or DELETE of a guarded key, and prints its version. If the condition does not hold, only the
// JSON has the present version, so that no script takes it for a token of its own.
func (q *request) writeGuarded(cmd *cobra.Command, method, key string, value []byte) error {
	a, version, err := q.sendGuarded(cmd, method, key, value)
	if cli.CodeOf(err) == cli.ExitCondition && q.JSON {
		return errors.Join(err, cli.Write(cmd, a.Body))
	}
	if err != nil {
		return err
	}
	return cli.PrintResult(cmd, q.JSON, versionJSON{version}, fmt.Sprintln(version))
}

// guardedJSON is the result of a get of a guarded key, as JSON.
type guardedJSON struct {
	versionJSON
	Data    string `json:"data"` // base64
	Expires string `json:"expires,omitempty"`
}

// getGuarded reads a guarded key and prints the result.
func (q *request) getGuarded(cmd *cobra.Command, key string) error {
	a, version, err := q.sendGuarded(cmd, http.MethodGet, key, nil)
	missing := cli.CodeOf(err) == cli.ExitNotFound
	if missing {
		err = q.notFound(cmd, key)
	}
	switch {
	case missing && q.JSON:
		return errors.Join(err, cli.PrintJSON(cmd, versionJSON{}))
	case err != nil:
		return err
	case q.JSON:
		return cli.PrintJSON(cmd, guardedJSON{versionJSON{version}, base64.StdEncoding.EncodeToString(a.Body), a.Header.Get("Dynamo-Expires")})
	}
	cmd.PrintErrln("version", version)
	return printValue(cmd, a.Body)
}

// explainedGuarded is the answer of /v1/explain/{key} for a guarded key.
type explainedGuarded nodestatus.GuardedKey

// text returns the answer as text.
func (e *explainedGuarded) text(key string, coloured bool) string {
	b := cli.Page{Coloured: coloured}
	b.Linef("guarded key %q in database %d: position %s, partition %d", key, kvstore.Database(e.Database).Number(), e.Position, e.Partition)
	switch v := e.Held; {
	case len(e.Groups) == 0:
		b.Linef("the cluster has had no guarded keys yet")
		return b.String()
	case e.Error != "":
		b.Paint(cli.Red, "it cannot be read: "+e.Error)
	case v == nil:
		b.Linef("it does not exist")
	case v.Expires.IsZero():
		b.Linef("%s of %s, version %s, never expires", v.Type, cli.Plural(v.Bytes, "byte"), v.Version)
	default:
		b.Linef("%s of %s, version %s, expires at %s", v.Type, cli.Plural(v.Bytes, "byte"), v.Version, v.Expires.Format(time.RFC3339))
	}
	rows := [][]string{{"NODE", "ROLE", "STATUS", "DISK"}}
	for i, g := range e.Groups {
		role := "owner"
		if i > 0 {
			role = "next owner"
		}
		line := fmt.Sprintf("%s reaches %d of %s, and needs %d", e.Node, g.Reachable, cli.Plural(len(g.Owners), role), g.Majority)
		if g.Reachable < g.Majority {
			b.Paint(cli.Red, line)
		} else {
			b.Linef("%s", line)
		}
		for _, o := range g.Owners {
			if o.DiskLost {
				o.Disk += " (lost)"
			}
			rows = append(rows, []string{o.ID, role, o.Status, o.Disk})
		}
	}
	b.Section(rows)
	return b.String()
}
