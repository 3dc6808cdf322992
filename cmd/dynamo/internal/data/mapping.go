package data

import (
	"errors"
	"fmt"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/internal/ops/jsonl"
)

// registerMapping adds the flags of dynamo import for plain records and dates.
func (m *importation) registerMapping(cmd *cobra.Command) {
	flags, to := cmd.Flags(), &m.options.Mapping
	flags.StringVar((*string)(&to.Key), "key", "", "read plain records, and build their keys from this template, such as 'user/{id}'")
	flags.StringVar((*string)(&to.Row), "row", "", "template for the sort key of a row; --key then names the collection")
	flags.StringVar((*string)(&to.Value), "value", "", "template for the value; by default the whole record as JSON")
	flags.BoolVar(&to.Map, "map", false, "store each record as a map of its fields")
	flags.StringVar((*string)(&to.TTL), "ttl", "", "template for the time to live of a record, such as 7d or '{seconds}'")
	flags.StringVar((*string)(&to.Expires), "expires", "", "template for the expiry of a record, such as '{until}'")
	flags.StringVar((*string)(&to.Format), "format", "", "format of plain records: csv, postgres, mysql or dynamodb; by default JSON or CSV")
	flags.Uint64Var(&to.HeaderLine, "header-line", 0, "number of the line with a table's header (default: search the first 20 lines)")
	flags.StringVar(&m.separator, "separator", "", "what separates the cells of CSV: ',', ';', '|' or tab; by default the header shows it")
	flags.StringVar(&to.FirstColumn, "first-column", "", "name for a table's first column if the header has none, or - to omit that column")
	flags.StringVar(&m.zone, "timezone", "", "time zone of dates that have none, such as UTC, Europe/Berlin or +01:00")
}

// checkMapping returns an error for a wrong template, and for flags that do not fit together.
func (m *importation) checkMapping(cmd *cobra.Command) error {
	to := &m.options.Mapping
	for _, name := range []string{"key", "row", "value", "map", "ttl", "expires", "format", "header-line", "separator", "first-column"} {
		flag := cmd.Flags().Lookup(name)
		text := flag.Value.String()
		switch err := jsonl.Template(text).Check(); {
		case !flag.Changed:
		case text == "" || !utf8.ValidString(text):
			return fmt.Errorf("--%s is %q; it must be text in UTF-8", name, text)
		case to.Key == "":
			return fmt.Errorf("--%s is for plain records, so it needs --key", name)
		case err != nil:
			return fmt.Errorf("--%s is %q; %w", name, text, err)
		}
	}
	switch {
	case to.Key != "" && len(to.Key.Fields())+len(to.Row.Fields()) == 0:
		return errors.New("--key or --row must name a field in braces, as in 'user/{id}'")
	case to.Map && to.Value != "":
		return errors.New("--map and --value both specify what is stored; use one of them")
	case to.TTL != "" && to.Expires != "":
		return errors.New("--ttl and --expires both specify when a key expires; use one of them")
	}
	return errors.Join(to.Format.Check(), m.loadSeparator())
}

// loadSeparator parses --separator.
func (m *importation) loadSeparator() error {
	to := &m.options.Mapping
	switch text := strings.NewReplacer("tab", "\t", `\t`, "\t").Replace(m.separator); {
	case text == "":
	case to.Format != "" && to.Format != jsonl.CSV:
		return fmt.Errorf("--separator is for CSV, but --format is %s", to.Format)
	case len(text) != 1 || !strings.Contains(jsonl.Separators, text):
		return fmt.Errorf("--separator is %q; it must be ',', ';', '|' or tab", m.separator)
	default:
		to.Separator = text[0]
	}
	return nil
}

// loadZone looks up --timezone.
func (m *importation) loadZone() (err error) {
	if m.options.Zone = jsonl.FixedZone(m.zone); m.options.Zone != nil || m.zone == "" {
		return nil
	}
	if m.options.Zone, err = time.LoadLocation(m.zone); err != nil {
		return fmt.Errorf("--timezone is %q, which this system does not know; use UTC, a name such as Europe/Berlin, or an offset such as +01:00", m.zone)
	}
	return nil
}
