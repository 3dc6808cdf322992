// Package logframe writes and parses the frames of logs: those of lss, and those of the log in front of pebble.
//
// A log is a sequence of segments, and a segment has one frame for each batch. A segment may reuse the file of an earlier one,
// because all its checksums depend on its salt. Each group of frames says how far the log was durable before it, so a start can
// tell damage from a torn write. The documentation of package lss describes the bytes.
package logframe
