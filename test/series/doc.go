// Package series checks that the names to which contributing/series.md leads exist.
package series
