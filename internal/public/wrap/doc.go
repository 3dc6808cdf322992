// Package wrap creates the opaque values of package store from their content, and opens them. The node and the client
// use it, so that package store needs no exported function with an internal type.
package wrap
