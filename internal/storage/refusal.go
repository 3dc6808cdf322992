package storage

import (
	"errors"
	"fmt"

	"github.com/dynamo-kv/dynamo/internal/storage/synced"
)

// StartCheckBytes is how much data a start verifies for a library that does not report all damage when it reads. The limit
// keeps the start of a large store short.
const StartCheckBytes = 64 << 20

// Remedies of a Refusal.
const (
	// ReplaceDirectory helps with all damage.
	ReplaceDirectory = "move the data directory away and start with an empty one, which the other owners or a backup fill"
	// RemoveFile is for a file that the engine creates again.
	RemoveFile = "remove the file, which has no data"
	// AcceptLoss is for a store that works without its latest writes.
	AcceptLoss = ReplaceDirectory + "; to start a single node without the lost writes, remove " + synced.FileName + " from the file's folder"
)

// Refusal is the ErrDamaged of an engine that does not open because of a file. The engine has changed no data.
type Refusal struct {
	File   string // in the engine's folder; a pattern if the exact name is unknown
	What   string // is wrong with the file
	Remedy string // what the operator can do
}

// LostEnd returns the refusal for a log that is valid only up to an offset.
func LostEnd(file string, offset int64) error {
	return &Refusal{
		File:   file,
		What:   fmt.Sprintf("synced writes after byte %d are damaged or missing", offset),
		Remedy: fmt.Sprintf("%s, and truncate the file to %d bytes", AcceptLoss, offset),
	}
}

// LostTransactions returns the refusal for a file whose last readable transaction is older than the last synced one.
func LostTransactions(file string, readable, durable uint64) error {
	return &Refusal{File: file, What: fmt.Sprintf("the last readable transaction is %d, but %d was synced", readable, durable), Remedy: AcceptLoss}
}

// LostTables returns the refusal for a manifest that is valid only up to an offset.
func LostTables(file string, offset int64) error {
	what := fmt.Sprintf("synced records after byte %d are damaged or missing, so a start would lose tables", offset)
	return &Refusal{File: file, What: what, Remedy: ReplaceDirectory}
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("%v: %s: %s; %s", ErrDamaged, r.File, r.What, r.Remedy)
}

// Unwrap returns ErrDamaged.
func (r *Refusal) Unwrap() error { return ErrDamaged }

// ReportRefusal passes err to x as a fault if it is a Refusal. It returns other errors.
func ReportRefusal(x Examiner, err error) error {
	r, ok := errors.AsType[*Refusal](err)
	if !ok {
		return err
	}
	x.Fault(Fault{File: r.File, Offset: -1, What: r.What + "; " + r.Remedy, Cost: CostStore})
	return nil
}

// LogNote logs at a start what a check would pass to Examiner.Note.
func (o Options) LogNote(file, what string) {
	o.Logger.Warn("a file of the store has invalid content", "file", file, "what", what)
}
