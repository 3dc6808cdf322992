package vfs

import "github.com/cockroachdb/pebble/v2/vfs"

// FS is the file system interface of the durable engines.
type FS = vfs.FS

// File is an open file or directory of an FS.
type File = vfs.File

// Category says for which purpose a file is written. It may be empty.
type Category = vfs.DiskWriteCategory

// OS returns the file system of the operating system.
func OS() FS { return forSystem(vfs.Default) }
