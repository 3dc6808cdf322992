// Package cluster has the commands that show and change a cluster: status, layout, leave, remove and
// replace. A change is one request. With --wait the command then asks for the layout until its goal is
// reached (wait.go).
package cluster
