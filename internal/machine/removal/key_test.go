package removal

import (
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/testkit/coretest"
)

func newKey[T string | []byte](name T) core.Key { return coretest.Key(8, name) }
