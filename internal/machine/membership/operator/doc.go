// Package operator says what the commands of operators change, and what they wait for.
//
// It has no state. Apply takes the status of a node and the decisions, and returns the next
// decisions or a refusal. Package voting has the members agree on them. Preview, Waits and
// Stopping explain the same status to people.
package operator
