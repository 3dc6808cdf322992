// Package multi has the calls of nodes and clients that make several requests: Update, sessions, and batches such as
// GetMany. They use only the methods of store.Store, so both share them. The public packages document their behaviour.
package multi
