// Package membertest has the lowest parts of membership, for tests of the parts above them.
package membertest
