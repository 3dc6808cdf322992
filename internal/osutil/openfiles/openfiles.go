// Package openfiles says how many files the process may open, and how many of them the storage engine gets. Connections get
// the rest.
package openfiles

const (
	// minTables is below the usual limit of 1,024 open files. maxTables is four times the tables of a terabyte, and
	// tableShare leaves most files to clients.
	minTables  = 512
	maxTables  = 1 << 16
	tableShare = 16

	// others is for the engine's logs, the files that it is writing, and those of the process.
	others = 128
)

// Tables returns how many tables the engine may keep open with a limit of open files, which is 0 if it is not known.
func Tables(limit int) int { return min(max(minTables, limit/tableShare), maxTables) }

// Reserved returns how many of the open files are not for connections.
func Reserved(limit int) int { return min(Tables(limit)+others, limit/8*5) }
