// Package refusal names the reasons why a node refuses commands that Redis would execute, and counts these refusals. Many libraries
// hide such errors, so the operator must see them. Nothing here has a key or a value.
package refusal
