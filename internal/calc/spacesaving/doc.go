// Package spacesaving finds the heaviest items of a stream with a fixed number of counters. It is the algorithm Space-Saving of
// Metwally, Agrawal and El Abbadi (2005), with weights.
//
// A Summary is so small that a linear search is faster than a map and a heap. A caller that needs more counters divides its
// items among several summaries by their hashes.
package spacesaving
