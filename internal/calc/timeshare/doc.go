// Package timeshare makes a worker rest in proportion to the time that its background work has taken. Package admission chooses
// the share.
//
// It is not a part of admission because storage engines use it, and they must not depend on the types of requests and messages.
package timeshare
