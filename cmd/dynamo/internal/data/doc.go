// Package data has the commands that copy and check data. backup, restore, export and import use a
// running cluster. doctor and migrate use the directory of a stopped node. Packages below internal/ops
// do the work; this one has their flags, progress and reports.
package data
