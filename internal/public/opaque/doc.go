// Package opaque has the content of the opaque types of package store. Other modules cannot import it, so that content
// is no part of the API. Package wrap creates and opens values of these types.
package opaque
