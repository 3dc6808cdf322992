// Package doctor checks the data directory of a node that does not run. It verifies the
// checksums of the engine, each record, and that the records are consistent with each
// other. It changes nothing, and returns a report as data.
//
// It knows the formats of the stored records through functions of the packages that
// write them: package replica for sibling sets, hints and saved hash trees, package guarded
// for guarded keys, and package membership for control records.
//
// The engine reports the records in any order. The checker keeps only sums of them: for
// each of the 65,536 finest partitions the hash of its keys and the size of its hints.
// Each partition of a layout consists of several of these, so its saved tree and its
// tally of hints can be compared at the end, when the layout is known. So the memory
// does not grow with the store, except for what the engine needs.
//
//	report.go    the report
//	doctor.go    runs a check and collects the findings
//	records.go   checks single records
//	guarded.go   checks the records of guarded keys
//	compare.go   compares the records at the end
//
// # Decisions
//
// The doctor opens badger in a folder of links, because badger removes tables that its manifest
// does not list, even if it only reads. It opens no store as a node does, because recovery writes.
// It repairs nothing, because anti-entropy brings lost data from the other owners.
package doctor
