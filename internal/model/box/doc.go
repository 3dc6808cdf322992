// Package box hides the content of a type of package store. Other modules cannot import this package, so they cannot open
// a box, and its content is no part of the API.
package box
