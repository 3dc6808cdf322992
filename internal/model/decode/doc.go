// Package decode reads numbers and strings of bytes for the decoders of binary formats.
//
// A Reader keeps its first error, so a decoder can read several values and check once. The errors say what is wrong
// with the bytes; the decoder adds the name of the format and its own kind of error.
package decode
