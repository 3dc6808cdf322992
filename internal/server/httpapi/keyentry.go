package httpapi

import (
	"cmp"
	"net/http"
	"strings"
	"time"

	"github.com/dynamo-kv/dynamo/internal/machine/redis/exec"
	"github.com/dynamo-kv/dynamo/internal/model/clientop"
	"github.com/dynamo-kv/dynamo/internal/model/contract"
	"github.com/dynamo-kv/dynamo/internal/model/core"
	"github.com/dynamo-kv/dynamo/internal/model/kinds"
	"github.com/dynamo-kv/dynamo/internal/server/rules"
)

// entryChangeJSON puts or removes one member or field.
type entryChangeJSON struct {
	keyEntryJSON
	Remove bool `json:"remove,omitempty"`
}

const entryExample = `{"name_base64":"bmFtZQ==","value_base64":"QWRh"}`

// changeEntry changes one member or field of a guarded set, hash or sorted set, if the key has the version in If-Match.
// The key keeps its expiry.
func (s *Server) changeEntry(w http.ResponseWriter, r *http.Request) {
	read, cond, err := s.parseEntryChange(r)
	if err != nil {
		s.fail(w, r, refusal(clientop.OpGuardedWrite, err))
		return
	}
	guarded := &clientop.Guarded{Database: read.Guarded.Database}
	write := &keyRequest{Op: clientop.OpGuardedWrite, Key: read.Key, Guarded: guarded, params: read.params}
	body, release, ok := s.readValue(w, r, write)
	if !ok {
		return
	}
	defer release()
	var change entryChangeJSON
	if err := parseBody(body, &change, entryExample); err != nil {
		s.fail(w, r, refusal(write.Op, err))
		return
	}

	found := s.do(w, r, read)
	switch {
	case found.Code == contract.CodeNotFound:
		found.Code, found.Guarded = contract.CodeConditionFailed, new(clientop.GuardedValue)
	case found.Code == contract.CodeOK && !cond.matches(found.Guarded.Version):
		found.Code = contract.CodeConditionFailed
	}
	if found.Code != contract.CodeOK {
		found.Outcome = clientop.NotWritten
		s.fail(w, r, failed(write.Op, found))
		return
	}
	guarded.Write = rules.IfVersion(found.Guarded.Version)
	if guarded.Write.Value, err = s.applyEntryChange(read.Key.Bytes(), found.Guarded, &change); err != nil {
		s.fail(w, r, refusal(write.Op, err))
		return
	}
	s.writeGuarded(w, r, write, condition{})
}

// parseEntryChange returns the read of the key that a request changes, and the condition of the change.
func (s *Server) parseEntryChange(r *http.Request) (*keyRequest, condition, error) {
	read, readErr := s.parseContentRead(r)
	cond, err := parseCondition(r.Header)
	if err = cmp.Or(readErr, err); err == nil && (!read.Op.IsGuarded() || cond.header != headerIfMatch) {
		err = rules.Invalidf("a change needs the db of a guarded key, and its version in %s; for ordinary keys, use %s{key} or %s{key}",
			headerIfMatch, setsPrefix, mapsPrefix)
	}
	return read, cond, err
}

// applyEntryChange returns the value after a change. It runs the Redis command for it, so that the same limits apply.
func (s *Server) applyEntryChange(key []byte, v *clientop.GuardedValue, change *entryChangeJSON) (none clientop.GuardedValue, err error) {
	name, args := change.command(v.Kind())
	if name == "" {
		return none, &rules.Refused{Code: contract.CodeWrongType, Message: "the guarded key is a value, which has no members or fields"}
	}
	command, line := exec.NewTable()[name].Parse(append([][]byte{[]byte(name), key}, args...))
	if line != "" {
		return none, rules.Invalidf("%s", strings.TrimPrefix(line, "ERR "))
	}
	agreed := core.Format(s.Backend.Status().Decisions.Format)
	changed, reply := command.Apply(*v, exec.Env{Now: time.Now().UnixNano(), MaxBytes: s.Limits.MaxValueBytes, Agreed: agreed})
	if reply.Kind == exec.KindError {
		return none, rules.Invalidf("%s", strings.TrimPrefix(string(reply.Data), "ERR "))
	}
	return clientop.GuardedValue{Type: changed.Type, Data: changed.Data, Expires: changed.Expires}, nil
}

// command returns the Redis command for the change of a key of this kind, and its arguments after the key. The name is empty if
// the kind has no entries.
func (c *entryChangeJSON) command(kind kinds.Kind) (name string, args [][]byte) {
	var put, remove string
	switch kind {
	case kinds.Set:
		put, remove, args = "sadd", "srem", [][]byte{c.Name}
	case kinds.Hash:
		put, remove, args = "hset", "hdel", [][]byte{c.Name, c.Value}
	case kinds.SortedSet:
		put, remove, args = "zadd", "zrem", [][]byte{c.Value, c.Name}
	case kinds.None, kinds.String:
	}
	if c.Remove {
		return remove, [][]byte{c.Name}
	}
	return put, args
}
