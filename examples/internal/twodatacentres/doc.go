// Package twodatacentres starts two datacentres in one program, with a link between them that can be cut.
package twodatacentres
