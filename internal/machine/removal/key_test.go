package removal

import (
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func newKey[T string | []byte](name T) kvstore.Key { return coretest.Key(8, name) }
