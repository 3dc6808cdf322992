// Package users knows who may do what: the file of users, with the hashes of their secrets and their
// rights, and the table of what each request needs.
//
// A [Guard] reads the file again when it changes. A [Session] is a client, and checks each of its
// requests. All interfaces for clients use both.
package users
