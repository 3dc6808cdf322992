// Package safejson keeps JSON from sending commands to a terminal.
package safejson
