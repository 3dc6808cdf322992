// Package testaccess lets dynamotest and the tests in test/library reach the service of a dynamo.Node, to give it a
// network and a disk in memory, or to read its replicas. The trial cluster of dynamo dev uses it too.
// It adds nothing to the API of the node.
package testaccess
