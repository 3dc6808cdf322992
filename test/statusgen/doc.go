// Package statusgen generates dynamo.Status and the types of its fields from package nodestatus, whose comment has the rules.
// They cannot be aliases, because go doc would show no fields, and the internal methods would become public.
//
// The generator is a test, which make docs runs with -update. It must not import package dynamo, which may not compile
// until it has run.
package statusgen
