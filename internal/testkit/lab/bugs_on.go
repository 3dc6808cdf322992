//go:build simbugs

package lab

import "github.com/dynamo-kv/dynamo/internal/model/bug"

// hasBugs says whether this build can turn rules off.
const hasBugs = true

func setBugs(on []bug.Bug) { bug.Set(on...) }
