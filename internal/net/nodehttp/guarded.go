package nodehttp

import (
	"fmt"
	"strconv"
	"strings"
)

// GuardedPath is the path before a guarded key, and GuardedKeysPath that of their list. The query parameter db names
// the database.
const (
	GuardedKeysPath = "/v1/guarded"
	GuardedPath     = GuardedKeysPath + "/"
)

// IfMissing makes the write of a guarded key succeed only if the key does not exist.
func (r *Request) IfMissing() { r.setHeader("If-None-Match", "*") }

// IfExists makes the write of a guarded key succeed only if the key exists.
func (r *Request) IfExists() { r.setHeader("If-Match", "*") }

// IfVersion makes the write of a guarded key succeed only if the key has a version. 0 means that it does not exist.
func (r *Request) IfVersion(version uint64) { r.setHeader("If-Match", fmt.Sprintf(`"%d"`, version)) }

func (r *Request) setHeader(name, value string) {
	if r.Header == nil {
		r.Header = map[string]string{}
	}
	r.Header[name] = value
}

// Version returns the version of a guarded key in the answer to a read or write that has succeeded.
func (a *Answer) Version() (uint64, error) {
	tag := a.Header.Get("ETag")
	version, err := strconv.ParseUint(strings.Trim(strings.TrimPrefix(tag, "W/"), `"`), 10, 63)
	if err != nil {
		return 0, fmt.Errorf("the ETag header of the answer is %.64q, which is not a version", tag)
	}
	return version, nil
}
