package parse

import (
	"math"

	"github.com/dynamo-kv/dynamo/internal/lua/number"
)

// Operator is a unary or binary operator.
type Operator uint8

// The operators.
const (
	Add Operator = iota
	Subtract
	Multiply
	Divide
	Modulo
	Power
	Negate
	Not
	Length
	Concat
	Equal
	NotEqual
	Less
	LessOrEqual
	Greater
	GreaterOrEqual
	And
	Or
)

const unaryPrecedence = 7

//nolint:gochecknoglobals // constant tables
var (
	unaryOperators  = map[string]Operator{"-": Negate, "not": Not, "#": Length}
	binaryOperators = map[string]struct {
		operator   Operator
		precedence int
	}{
		"or": {Or, 1}, "and": {And, 2},
		"==": {Equal, 3}, "~=": {NotEqual, 3}, "<": {Less, 3}, "<=": {LessOrEqual, 3}, ">": {Greater, 3}, ">=": {GreaterOrEqual, 3},
		"..": {Concat, 4}, "+": {Add, 5}, "-": {Subtract, 5}, "*": {Multiply, 6}, "/": {Divide, 6}, "%": {Modulo, 6}, "^": {Power, 8},
	}
)

// IsArithmetic reports whether an operator computes a number from numbers.
func (o Operator) IsArithmetic() bool { return o <= Negate }

// IsLogical reports whether an operator is "and" or "or".
func (o Operator) IsLogical() bool { return o == And || o == Or }

// Compute applies an arithmetic operator. Negate ignores y.
func (o Operator) Compute(x, y float64) float64 {
	switch o {
	case Add:
		return x + y
	case Subtract:
		return x - y
	case Multiply:
		return x * y
	case Divide:
		return x / y
	case Modulo:
		return x - float64(math.Floor(x/y)*y) // the conversion forbids a fused operation, which would round differently
	case Power:
		return number.Pow(x, y)
	default:
		return -x
	}
}

// IsTrue reports whether a constant counts as true.
func (c Constant) IsTrue() bool { return c.Value != nil && c.Value != false }

// fold returns the result of arithmetic on constants, or nil. Scripts can see what is folded, because the constants 0 and -0 of
// one function have the same sign. So fold leaves out what Redis leaves out: divisions by zero, and results that are NaN.
func fold(o Operator, left, right Expr) Expr {
	a, _ := left.(Constant)
	b, _ := right.(Constant)
	x, leftIsNumber := a.Value.(float64)
	y, rightIsNumber := b.Value.(float64)
	if !o.IsArithmetic() || !leftIsNumber || !rightIsNumber {
		return nil
	}
	result := o.Compute(x, y)
	if byZero := o == Divide && y == 0; byZero || math.IsNaN(result) {
		return nil
	}
	return Constant{result}
}

func unary(o Operator, operand Expr, line int) Expr {
	if folded := fold(o, operand, operand); folded != nil {
		return folded
	}
	if o != Not {
		return &Unary{o, operand, line}
	}
	if c, ok := operand.(Constant); ok {
		return Constant{!c.IsTrue()}
	}
	return &Unary{o, asCondition(operand), line}
}

func binary(o Operator, left, right Expr, line int) Expr {
	if folded := fold(o, left, right); folded != nil {
		return folded
	}
	switch c, isConstant := left.(Constant); {
	case isConstant && o == And && c.IsTrue(), isConstant && o == Or && !c.IsTrue():
		return single(right)
	case o == And:
		left = asCondition(left)
	}
	return &Binary{o, left, right, line}
}

// asCondition simplifies an expression for a place where all true values are alike.
func asCondition(e Expr) Expr {
	switch e := e.(type) {
	case Constant:
		if e.IsTrue() {
			return Constant{true}
		}
	case *Binary:
		if e.Operator.IsLogical() {
			e.Right = asCondition(e.Right)
		}
	}
	return e
}
