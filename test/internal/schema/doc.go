// Package schema lists what the source of the program declares: protobuf messages and services, and the fields of the
// JSON that describes a cluster. Many of these fields only appear in rare states of a cluster, so requests do not show
// them.
//
// `make released` copies this folder into the source of a release and runs the command print there. So these
// packages import only what a release has.
package schema
