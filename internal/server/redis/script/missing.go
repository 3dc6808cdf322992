package script

import (
	"slices"
	"strings"
)

// What scripts have in Redis 7.2, and lack here.
const (
	missingGlobals = "coroutine os load loadstring getfenv setfenv collectgarbage gcinfo newproxy _G"
	missingFields  = "setresp set_repl acl_check_cmd REDIS_VERSION REDIS_VERSION_NUM"
)

// Missing returns the names of the missing libraries and functions that the script has in any of its branches.
func (s *Script) Missing() []string {
	used := func(kind, names string) []string {
		return slices.DeleteFunc(strings.Fields(names), func(name string) bool { return !s.code.Uses(kind, name) })
	}
	return append(used("global", missingGlobals), used("field", missingFields)...)
}

// failedForMissing reports whether the text of an error is about one of these.
func (s *Script) failedForMissing(text string) bool {
	return slices.ContainsFunc(s.Missing(), func(name string) bool { return strings.Contains(text, "'"+name+"'") })
}
