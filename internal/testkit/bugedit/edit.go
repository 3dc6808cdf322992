package bugedit

import (
	"fmt"
	"go/ast"

	"github.com/dynamo-kv/dynamo/internal/testkit/bug"
)

// edit changes a function while a bug is on.
type edit struct {
	bug      bug.Bug
	function string // "name", or "Type.name" for a method
	change   change
}

// anyBug stands in an edit that applies while any bug is on.
const anyBug bug.Bug = "any bug"

// change finds its place in a function, and returns the text that goes there. isOn is the expression of the switch.
// Its code has one line, and can use only the packages that the function's file imports.
type change func(f function, isOn string) (wrapping, error)

// wrapping is the text to insert around a part of a file. The part itself stays, so no variable becomes unused.
type wrapping struct {
	from, to      int // offsets in the file
	before, after string
}

// atStart runs code before the function's first statement.
func atStart(code string) change {
	return func(f function, isOn string) (wrapping, error) {
		return wrapping{
			from:   f.offset(f.body.Lbrace) + 1,
			to:     f.offset(f.body.Rbrace),
			before: fmt.Sprintf(" if %s { %s };", isOn, code),
		}, nil
	}
}

// condition replaces a boolean expression, which the function must have exactly once.
func condition(expression, replacement string) change {
	return func(f function, isOn string) (wrapping, error) {
		found, err := f.expression(expression)
		if err != nil {
			return wrapping{}, err
		}
		return f.wrap(found, fmt.Sprintf("(%s && (%s) || !%[1]s && (", isOn, replacement), "))"), nil
	}
}

// before runs code before the only statement that begins with prefix.
func before(prefix, code string) change {
	return atStatement(prefix, func(f function, s ast.Stmt, isOn string) wrapping {
		return f.wrap(s, fmt.Sprintf("if %s { %s }; ", isOn, code), "")
	})
}

// after runs code after the only statement that begins with prefix.
func after(prefix, code string) change {
	return atStatement(prefix, func(f function, s ast.Stmt, isOn string) wrapping {
		return f.wrap(s, "", fmt.Sprintf("; if %s { %s }", isOn, code))
	})
}

// replace runs code instead of the only statement that begins with prefix. That statement must not declare a variable.
func replace(prefix, code string) change {
	return atStatement(prefix, func(f function, s ast.Stmt, isOn string) wrapping {
		return f.wrap(s, fmt.Sprintf("if %s { %s } else { ", isOn, code), " }")
	})
}

// skip leaves out the only statement that begins with prefix.
func skip(prefix string) change {
	return replace(prefix, "")
}

func atStatement(prefix string, wrap func(f function, s ast.Stmt, isOn string) wrapping) change {
	return func(f function, isOn string) (wrapping, error) {
		found, err := f.statement(prefix)
		if err != nil {
			return wrapping{}, err
		}
		return wrap(f, found, isOn), nil
	}
}
