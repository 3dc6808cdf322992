// Package access has the commands that say who may use a cluster: cert makes certificates, and user edits
// the file of users. Both work with files only.
package access
