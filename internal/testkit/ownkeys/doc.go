// Package ownkeys checks that a program, such as an example, changes only keys that it has created.
package ownkeys
