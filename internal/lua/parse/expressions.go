package parse

func (p *parser) expressions() []Expr {
	list := []Expr{p.expression()}
	for p.accept(",") {
		list = append(list, p.expression())
	}
	return list
}

func (p *parser) expression() Expr { return p.operation(1) }

// operation reads an expression whose binary operators have at least a precedence.
func (p *parser) operation(lowest int) Expr {
	p.descend()
	defer p.ascend()
	left := p.operand()
	for {
		next := binaryOperators[p.token.kind]
		if next.precedence < lowest {
			return left
		}
		p.advance()
		if leftAssociative := next.operator != Concat && next.operator != Power; leftAssociative {
			next.precedence++
		}
		right := p.operation(next.precedence)
		left = binary(next.operator, left, right, p.previous.line)
	}
}

func (p *parser) operand() Expr {
	switch {
	case p.accept("not", "-", "#"):
		operator := unaryOperators[p.previous.kind]
		operand := p.operation(unaryPrecedence)
		return unary(operator, operand, p.previous.line)
	case p.accept(numberToken, stringToken, "nil"):
		return Constant{p.previous.value}
	case p.accept("true", "false"):
		return Constant{p.previous.kind == "true"}
	case p.accept("function"):
		return p.function(p.token.line)
	case p.at("{"):
		return p.table()
	case p.at("..."):
		if !p.scope.function.IsVararg {
			p.fail("cannot use '...' outside a vararg function")
		}
		p.advance()
		p.scope.function.HasDots = true
		return Vararg{}
	}
	return p.chain()
}

// chain reads a variable or an expression in parentheses, with the indexes and calls that follow it.
func (p *parser) chain() Expr {
	e := p.startOfChain()
	for {
		switch {
		case p.accept("."):
			e = p.field(e)
		case p.accept("["):
			key := p.expression()
			e = &Index{e, key, p.expect("]").line}
		case p.accept(":"):
			e = p.call(e, p.name())
		case p.at("(", "{", stringToken):
			e = p.call(e, "")
		default:
			return e
		}
	}
}

func (p *parser) startOfChain() Expr {
	if p.at(nameToken) {
		return p.variable()
	}
	if !p.at("(") {
		p.fail("unexpected symbol")
	}
	opening := p.advance()
	e := p.expression()
	p.expectClosing(")", opening)
	return single(e)
}

// single returns an expression that has exactly the first value of e.
func single(e Expr) Expr {
	if IsMultiple(e) {
		return &First{e}
	}
	return e
}

func (p *parser) variable() Expr {
	name := p.name()
	if v := p.resolve(p.scope, name); v != nil {
		return v
	}
	return &Global{name, p.previous.line}
}

func (p *parser) field(table Expr) *Index {
	name := p.expect(nameToken)
	return &Index{table, Constant{name.text}, name.line}
}

func (p *parser) call(callee Expr, method string) *Call {
	c := &Call{Callee: callee, Method: method, Line: p.token.line}
	switch {
	case p.at(stringToken, "{"):
		c.Args = []Expr{p.operand()}
	case !p.at("("):
		p.fail("function arguments expected")
	case p.token.line != p.previous.line:
		p.fail("ambiguous syntax (function call x new statement)")
	default:
		opening := p.advance()
		if !p.at(")") {
			c.Args = p.expressions()
		}
		p.expectClosing(")", opening)
	}
	return c
}

func (p *parser) table() *Table {
	t, opening := &Table{}, p.advance()
	for more := true; more && !p.at("}"); more = p.accept(",", ";") {
		key := p.fieldKey()
		value := p.expression()
		t.Fields = append(t.Fields, Field{key, value, p.previous.line})
	}
	p.expectClosing("}", opening)
	return t
}

// fieldKey reads "name =" or "[key] =" in a table constructor. It returns nil if the field has no key.
func (p *parser) fieldKey() (key Expr) {
	switch ahead := p.lexer; {
	case p.at(nameToken) && ahead.next().kind == "=":
		key = Constant{p.name()}
	case p.accept("["):
		key = p.expression()
		p.expect("]")
	default:
		return nil
	}
	p.expect("=")
	return key
}
