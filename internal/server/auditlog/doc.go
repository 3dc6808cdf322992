// Package auditlog logs the actions that affect many keys or the whole cluster, with the user and the address of their client.
// Each line has the attribute audit, which names the action.
package auditlog
