// Package remote connects commands to a node. It has the flags for the address, TLS and credentials, and
// gives each failed request its exit code and a hint.
package remote
