package cli

import (
	"strings"
	"testing"

	"github.com/spf13/cobra"
)

func TestProtectNumbers(t *testing.T) {
	root, counter, add := &cobra.Command{Use: "dynamo"}, &cobra.Command{Use: "counter"}, &cobra.Command{Use: "add"}
	root.AddCommand(counter, &cobra.Command{Use: "lock"})
	counter.AddCommand(add)
	add.Flags().Int("w", 0, "")
	add.Flags().Bool("json", false, "")
	AllowNegativeNumbers(add)
	for line, want := range map[string]string{
		"counter add k 5 --w 2":          "counter add k 5 --w 2",
		"counter add k --w -1":           "counter add k --w -1",
		"counter add -- k -5":            "counter add -- k -5",
		"counter add k -x":               "counter add k -x",
		"lock k -5":                      "lock k -5",
		"nonsense -5":                    "nonsense -5",
		"counter add k -5":               "counter add -- k -5",
		"counter add add -15 --w 2":      "counter add --w 2 -- add -15",
		"counter add --json k -1.5 -":    "counter add --json -- k -1.5 -",
		"counter add --w=2 k -5 -h":      "counter add --w=2 -h -- k -5",
		"counter add -5 --w -1 -- --w 1": "counter add --w -1 -- -5 --w 1",
		"counter add k -5 --w":           "counter add --w",
	} {
		if got := strings.Join(ProtectNumbers(root, strings.Fields(line)), " "); got != want {
			t.Errorf("%q becomes %q; want %q", line, got, want)
		}
	}
}
