// Package bugedit puts the seeded bugs into a build. The product's code has no switches for them. Instead, each bug has one
// [Record] in the folder bugs, with small edits of named functions.
//
// [WriteOverlay] writes copies of the edited files, for "go build -overlay". Each edit stands behind [bug.On] there, so
// one build has all bugs, and behaves like the product while none is on. The copies keep the numbers of their lines.
//
// A bug may have several edits, and a function several bugs. edit.go has the kinds of edits. Prefer "start" in a function
// that has only the rule, because such an edit survives most changes of the code.
//
// TestEditsFit names each bug whose edit no longer finds its place, or no longer compiles.
package bugedit
