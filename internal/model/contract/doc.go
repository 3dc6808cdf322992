// Package contract has the table of result codes, which says how each API reports them, and the parts of requests that all
// APIs share: timeouts, the lifetimes of values, lists of keys in pages, and the limits and cursors of rows.
package contract
