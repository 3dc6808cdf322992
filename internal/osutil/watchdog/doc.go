// Package watchdog notices when a step of a goroutine takes long, such as a write to a client that does not read.
//
// It is for steps that are too frequent for a timer each. A step costs two atomic operations. One timer runs for all
// steps, and none while there are no steps.
package watchdog
