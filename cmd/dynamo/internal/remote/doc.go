// Package remote connects commands to a node that serves. It has the flags for addresses, TLS and credentials, the profile
// with a user's defaults for them, and gives each failed request its exit code and a hint.
package remote
