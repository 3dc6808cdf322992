// Package access has the commands that say who may use a cluster: secret makes the cluster secret, cert makes certificates,
// user edits the file of users, and profile saves the files of a client as its defaults. All work with files only.
package access
