package manual

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

// TestDocumentedOperations checks the manual's table of operations against that of the code.
func TestDocumentedOperations(t *testing.T) {
	const explainedAbove = clientop.OptionQuorum | clientop.OptionWriteID | clientop.OptionDatabase
	table := generated.NewTable("operation", "name", "right", "further options")
	for base := range clientop.Op(clientop.Ops) {
		for op := range clientop.Op(clientop.OpsWithVariants) {
			info := op.Info()
			if op.Base() != base || info.Title == "" {
				continue
			}
			var options []string
			for option := range (info.Takes &^ explainedAbove).All {
				for name := range strings.SplitSeq(strings.ReplaceAll(option.GoName(), " and ", ", "), ", ") {
					options = append(options, generated.Code(name))
				}
			}
			table.Add(info.Title, generated.Code(info.Name), generated.Code(info.Right.String()), strings.Join(options, ", "))
		}
	}
	generated.Part(t, root+"/docs/errors.md", "operations", table.String(), *update)
}
