// Package overview collects what the console shows about each member: its release, keys, hints, disk space, notes and
// history. Its types are the JSON of /v1/overview.
package overview
