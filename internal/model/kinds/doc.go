// Package kinds has the data types of guarded values, with one codec for each.
//
// Disks, messages and backups have a guarded value as a types.Type and bytes. KindOf turns these into a Kind, and no other package
// interprets the first byte. All these formats must stay readable.
//
//	kind        stored type   data
//	String      types.Value   the string itself
//	Set         types.Set     the byte 1, and fields with empty values; see fields.go
//	Hash        types.Map     the byte 1, and fields
//	SortedSet   types.Map     the byte 2, and members with their scores; see members.go
//
// Code that treats the kinds differently uses a switch without a default, so that the linter names it when a kind is added.
package kinds
