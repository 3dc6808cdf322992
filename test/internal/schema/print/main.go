// Print prints the lists of package schema as JSON, by the names of their files in test/compat/testdata.
package main

import (
	"encoding/json"
	"log"
	"os"

	"github.com/dynamo-kv/dynamo/test/internal/schema"
)

func main() {
	if err := json.NewEncoder(os.Stdout).Encode(schema.Lists()); err != nil {
		log.Fatal(err)
	}
}
