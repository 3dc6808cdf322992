//go:build long

package long

// On reports whether the build tag long is set.
const On = true
