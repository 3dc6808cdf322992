// Package syntax has what the commands of Redis share in all databases: the parsing of arguments, patterns, and the texts of
// errors. A function that can fail returns an error line, which is the reply, or an empty one. Times are Unix nanoseconds.
//
// Writers has the commands that change keys in all databases, and is the only place that parses them. Package redis executes the
// resulting Write by merging, and package exec executes it on a value.
package syntax
