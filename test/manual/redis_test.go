package manual

import (
	"strings"
	"testing"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/commands"
	"github.com/dynamo-kv/dynamo/internal/testkit/generated"
)

func TestDocumentedRedisCommands(t *testing.T) {
	table := generated.NewTable("group", "all databases", "not in database 100")
	for _, group := range commands.Groups() {
		var everywhere, guarded []string
		for _, c := range group.Commands {
			if name := generated.Code(strings.ToUpper(c.Name)); c.Where == commands.Everywhere {
				everywhere = append(everywhere, name)
			} else {
				guarded = append(guarded, name)
			}
		}
		table.Add(group.Name, strings.Join(everywhere, " "), strings.Join(guarded, " "))
	}
	generated.Part(t, root+"/docs/redis.md", "commands", table.String(), *update)
}
