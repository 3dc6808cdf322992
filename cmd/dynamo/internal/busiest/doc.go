// Package busiest has the command dynamo top, which prints the answer of /v1/top.
package busiest
