// Package data has the commands that copy and check data. backup and restore use a running cluster.
// doctor and migrate use the directory of a stopped node. The packages with their names do the work;
// this one has their flags, progress and reports.
package data
