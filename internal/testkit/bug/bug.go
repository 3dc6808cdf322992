package bug

// Bug is the name of a seeded bug. Its record is in package bugedit.
type Bug string

// None stands for no bug.
const None Bug = ""
