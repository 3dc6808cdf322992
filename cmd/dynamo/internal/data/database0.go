package data

import (
	"github.com/spf13/cobra"

	"github.com/dynamo-kv/dynamo/cmd/dynamo/internal/cli"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// registerDatabase0 adds the flag --redis-database-0 to a command that reads a file.
func registerDatabase0(cmd *cobra.Command, meaning *string) {
	cmd.Flags().StringVar(meaning, "redis-database-0", "",
		"treat the file as one of a cluster with this Redis database 0: guarded, ordinary, or between 1 and 15")
}

// checkDatabases checks the flags --db and --redis-database-0.
func checkDatabases(cmd *cobra.Command, database int, meaning string) error {
	if database != int(kvstore.RedisOrdinary) && (database < 0 || database > kvstore.MaxDatabase) {
		return cli.Usagef(cmd, "db is %d; it must be between 0 and 15, or %d", database, kvstore.RedisOrdinary)
	}
	if _, err := rules.ParseDatabase0(meaning); err != nil && cmd.Flags().Changed("redis-database-0") {
		return cli.Usage(cmd, err)
	}
	return nil
}
