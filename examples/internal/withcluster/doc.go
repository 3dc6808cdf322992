// Withcluster runs a command with a temporary cluster, whose address is in the variable DYNAMO_ADDR.
// If that variable is set already, it starts no cluster.
//
// Usage:
//
//	withcluster PATH-OF-DYNAMO COMMAND [ARGUMENT...]
package main
