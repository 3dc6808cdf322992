package store

import (
	"errors"

	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/kvstore"
	"github.com/dynamo-kv/dynamo/internal/request"
)

// IfMissing makes the write of a guarded key succeed only if the key does not exist.
func IfMissing() Option { return withCondition(request.Condition{Kind: clientop.IfMissing}) }

// IfExists makes the write of a guarded key succeed only if the key exists.
func IfExists() Option { return withCondition(request.Condition{Kind: clientop.IfExists}) }

// IfVersion makes the write of a guarded key succeed only if the key has this version. A key that does not exist has
// the version 0.
func IfVersion(version uint64) Option { return withCondition(ifVersion(version)) }

func ifVersion(version uint64) request.Condition {
	if version == 0 {
		return request.Condition{Kind: clientop.IfMissing}
	}
	return request.Condition{Kind: clientop.IfVersion, Version: version}
}

func withCondition(c request.Condition) Option {
	return func(o *options) {
		if o.If.Kind != clientop.Always {
			o.Reject(errors.New("the write has two conditions; use one of IfMissing, IfExists and IfVersion"))
		}
		o.If = c
	}
}

// WithDatabase sets the database of a guarded key, from 0 to 15, instead of 1. Each database has its own keys. They are
// those that a Redis client sees in the database with this number, except that
// a cluster can give Redis clients other keys as database 0.
func WithDatabase(n int) Option {
	return func(o *options) {
		database, err := kvstore.GuardedDatabase(n)
		if err != nil {
			o.Reject(err)
		}
		o.Database = database
	}
}

// KeepExpiry makes the value of [Guarded.Change] keep the expiry time of the one that it replaces. [WithTTL] and
// [WithExpires] then apply only if the key does not exist, as for the window of a rate limit.
func KeepExpiry() Option { return func(o *options) { o.KeepExpiry = true } }
