// Package backup has the format of backups, and the work of dynamo backup and dynamo restore. The
// nodes read and write the data, and pack it into blocks; a command moves the blocks between nodes and
// files. README.md describes the format.
//
// From the bottom up: a frame is a header with two compressed sections (frame.go). A block is a frame
// with the records of a part of a partition (block.go). A file has a head, blocks and an end (file.go,
// writer.go). A chain is a backup and the later ones that are based on it (chain.go). Package jsonl
// reads and writes records without such files (records.go).
package backup
