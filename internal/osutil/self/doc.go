// Package self is about this process: when it was started, how much CPU time and memory it uses, whether its
// streams are terminals, and how it ends in a crash.
package self
