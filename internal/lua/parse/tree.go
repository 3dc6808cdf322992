package parse

// Expr is an expression: a Constant, a Vararg, or a pointer to another of the types below.
type Expr any

// The expressions. Line is the line that an error names.
type (
	// Constant has nil, a bool, a float64 or a string.
	Constant struct{ Value any }
	// Vararg is "...".
	Vararg struct{}
	// Variable is a local variable. Its declaration and all its uses have the same pointer.
	Variable struct {
		Name     string
		Used     bool
		Captured bool // an inner function uses it
	}
	// Global is a global variable.
	Global struct {
		Name string
		Line int
	}
	// Index is Table[Key].
	Index struct {
		Table, Key Expr
		Line       int
	}
	// Call is Callee(Args), or Callee:Method(Args).
	Call struct {
		Callee Expr
		Method string
		Args   []Expr
		Line   int
	}
	// First is the first value of a Call or Vararg.
	First struct{ Of Expr }
	// Unary is an operation with one operand.
	Unary struct {
		Operator Operator
		Operand  Expr
		Line     int
	}
	// Binary is an operation with two operands.
	Binary struct {
		Operator    Operator
		Left, Right Expr
		Line        int
	}
	// Table is a table constructor.
	Table struct{ Fields []Field }
	// Function is a function, or the whole program.
	Function struct {
		Params   []*Variable
		IsVararg bool
		HasDots  bool        // the body has a Vararg
		Arg      *Variable   // the implicit variable "arg" of a vararg function, or nil
		Upvalues []*Variable // the variables of outer functions that this function or an inner one uses
		Body     Block
	}
)

// Field is a part of a table constructor.
type Field struct {
	Key   Expr // nil: the value is the next item of the list
	Value Expr
	Line  int
}

// IsMultiple reports whether an expression can have any number of values.
func IsMultiple(e Expr) bool {
	_, isCall := e.(*Call)
	return isCall || e == Vararg{}
}

// Statement is a *Call, a Block, a Break, or a pointer to another of the types below.
type Statement any

// The statements.
type (
	// Block is a scope.
	Block []Statement
	// Break leaves the innermost loop.
	Break struct{}
	// Local declares variables.
	Local struct {
		Variables []*Variable
		Values    []Expr
	}
	// LocalFunction declares a variable that its own value can use.
	LocalFunction struct {
		Variable *Variable
		Function *Function
	}
	// Assign is an assignment. Each target is a *Variable, *Global or *Index.
	Assign struct {
		Targets, Values []Expr
		Line            int
	}
	// If is a branch. An "elseif" is another If in Else.
	If struct {
		Condition  Expr
		Then, Else Block
	}
	// While is a loop that begins with its condition.
	While struct {
		Condition Expr
		Body      Block
	}
	// Repeat is a loop that ends with its condition, which is in the scope of the body.
	Repeat struct {
		Body  Block
		Until Expr
	}
	// For is a loop over an iterator. If it is Numeric, its Values are start, limit and step.
	For struct {
		Numeric   bool
		Variables []*Variable
		Values    []Expr
		Body      Block
		Line      int
	}
	// Return ends a function.
	Return struct{ Values []Expr }
)
