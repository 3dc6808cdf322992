// Package jsonl does the work of dynamo export and dynamo import. It translates between JSON Lines and the records of
// package backup, which reads them from the nodes and writes them there. The help of dynamo import describes the format.
//
// An export turns each record into a line (line.go), with fields that prove its end (end.go). An import removes compression
// and UTF-16 (input.go), reads the objects (objects.go), turns each into a record (parse.go, json.go, and a file for each
// kind of collection), and refuses keys that it has had (seen.go).
// Other formats (format.go) first become plain objects, which templates turn into lines (records.go).
// These are items of DynamoDB (dynamodb.go) and tables (header.go, table.go, rows.go), whose cells have quotes (csv.go) or
// escapes (dump.go). A cell that can be read in two ways gets a warning (doubts.go).
//
// # Decisions
//
// A line has no clock. Dots name the writes of one cluster, so a changed value under an old dot would be taken for a
// write that the nodes have already. An imported value is a new write, whose context is what the node has just read.
//
// A file has no header and no trailer, so that programs can take each line for a key. The fields that prove the end do not
// name their export, so that two exports of the same keys differ in at most two lines.
package jsonl
