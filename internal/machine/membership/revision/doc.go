// Package revision tells a part of membership when its inputs have changed.
//
// A revision is a counter. The owner of some state raises it with each change, and never
// lowers it. Whoever computes something from this state keeps a Seen, and names all its
// inputs in one call of Update. So the owner need not know who depends on it.
package revision
