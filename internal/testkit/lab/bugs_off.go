//go:build !simbugs

package lab

import "github.com/dynamo-kv/dynamo/internal/model/bug"

// hasBugs says whether this build can turn rules off.
const hasBugs = false

func setBugs([]bug.Bug) {}
