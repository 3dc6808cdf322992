// Package kinds has the data types of guarded values, with one codec for each.
//
// Disks, messages and backups have a guarded value as a types.Type and bytes. KindOf turns these into a Kind, and no other package
// interprets the first byte. All these formats must stay readable.
//
//	kind        stored type   data
//	String      types.Value   the string itself
//	Set         types.Set     the byte 1, and fields with empty values; see fields.go
//	Hash        types.Map     the byte 1, and fields; or the byte 3, and fields in the order of their insertion; see order.go
//	SortedSet   types.Map     the byte 2, and members with their scores; see members.go
//	List        types.Map     the byte 4, and elements; see list.go
//	Stream      types.Map     the byte 5, and ordered rows with its entries and groups; see rows.go and stream.go
//
// Code that treats the kinds differently uses a switch without a default, so that the linter names it when a kind is added.
//
// # Adding a data type
//
// Paths are below internal, except those that begin with a slash.
//
//  1. Write the codec in a new file of this package, with a test against a plain Go collection. Store the kind as a types.Map with a new
//     first byte, so that messages, disks and backups carry it unchanged, and add it to the table above.
//  2. In kind.go, add the constant and the first byte, and let KindOf return the kind.
//  3. Add the cases that make lint demands. They are in kind.go for the stored type, the names and the length, and in these files:
//     machine/redis/exec/readers.go, ops/jsonl/line.go for exports, server/explain/guarded.go, and server/httpapi/keycontent.go and
//     keychange_write.go for the console.
//  4. Add the examples that three tests demand: in kind_test.go, ops/jsonl/fuzz_test.go and server/httpapi/keycontent_test.go. The second
//     one passes when ops/jsonl/parse.go imports the kind.
//  5. Add the commands, in a new file of machine/redis/exec whose handlers NewTable gets. Package server/redis has the steps.
//
// No tool demands the remaining steps:
//
//  6. Older nodes take the kind for an unreadable hash. Let its commands create it only when the members have agreed on a message
//     format that those nodes lack: compare exec.Env.Agreed with a new constant in package core.
//     Note the first byte in /contributing/formats.md.
//  7. Add a key of the kind to /test/compat/record/guarded.go and /test/internal/released/guarded.go, so that later releases must read it.
//  8. Name the kind in the comments of the fields Type in server/httpapi/keycontent.go and server/sizes/report.go, in the import's help in
//     /cmd/dynamo/internal/data, and in /docs/redis.md. Then run make docs.
//  9. Let the console show and edit its entries, in /web/console/content.ts and edits.ts.
package kinds
