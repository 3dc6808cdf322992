package parse

func (p *parser) atEndOfBlock() bool { return p.at("end", "else", "elseif", "until", endToken) }

func (p *parser) block() Block {
	defer p.scope.restoreLocals(len(p.scope.locals))
	return p.statements()
}

// statements reads a block, and leaves its variables in scope.
func (p *parser) statements() (b Block) {
	p.descend()
	defer p.ascend()
	for isLast := false; !isLast && !p.atEndOfBlock(); {
		isLast = p.at("return", "break")
		b = append(b, p.statement())
		p.accept(";")
	}
	return b
}

func (p *parser) statement() (s Statement) {
	first := p.token
	switch {
	case p.accept("do"):
		s = p.block()
	case p.accept("if"):
		s = p.branches()
	case p.accept("while"):
		s = p.whileLoop()
	case p.accept("for"):
		s = p.forLoop()
	default:
		return p.simpleStatement()
	}
	p.expectClosing("end", first)
	return s
}

// simpleStatement reads a statement that has no "end" of its own.
func (p *parser) simpleStatement() Statement {
	switch {
	case p.accept("repeat"):
		return p.repeatLoop()
	case p.accept("function"):
		return p.functionStatement()
	case p.accept("local"):
		return p.local()
	case p.accept("break"):
		if p.scope.loops == 0 {
			p.fail("no loop to break")
		}
		return Break{}
	case p.accept("return"):
		if p.atEndOfBlock() || p.at(";") {
			return &Return{}
		}
		return &Return{p.expressions()}
	}
	return p.callOrAssignment()
}

func (p *parser) branches() *If {
	s := &If{Condition: asCondition(p.expression())}
	p.expect("then")
	s.Then = p.block()
	switch {
	case p.accept("elseif"):
		s.Else = Block{p.branches()}
	case p.accept("else"):
		s.Else = p.block()
	}
	return s
}

// loopBody reads statements in which "break" is allowed.
func (p *parser) loopBody() Block {
	p.scope.loops++
	body := p.statements()
	p.scope.loops--
	return body
}

func (p *parser) whileLoop() *While {
	defer p.scope.restoreLocals(len(p.scope.locals))
	condition := asCondition(p.expression())
	p.expect("do")
	return &While{condition, p.loopBody()}
}

func (p *parser) repeatLoop() *Repeat {
	defer p.scope.restoreLocals(len(p.scope.locals))
	opening := p.previous
	body := p.loopBody()
	p.expectClosing("until", opening)
	return &Repeat{body, asCondition(p.expression())}
}

func (p *parser) forLoop() *For {
	defer p.scope.restoreLocals(len(p.scope.locals))
	s, names := &For{}, p.names()
	switch {
	case len(names) > 1, p.at("in"):
		p.expect("in")
		s.Line = p.token.line
		s.Values = p.expressions()
	case p.accept("="):
		s.Numeric, s.Values = true, p.numericRange()
		s.Line = p.token.line
	default:
		p.fail("'=' or 'in' expected")
	}
	p.expect("do")
	s.Variables = p.declare(names...)
	s.Body = p.loopBody()
	return s
}

func (p *parser) numericRange() []Expr {
	start := p.expression()
	p.expect(",")
	limit := p.expression()
	if p.accept(",") {
		return []Expr{start, limit, p.expression()}
	}
	return []Expr{start, limit, Constant{1.0}}
}

func (p *parser) names() []string {
	names := []string{p.name()}
	for p.accept(",") {
		names = append(names, p.name())
	}
	return names
}

func (p *parser) functionStatement() *Assign {
	line := p.previous.line
	target := p.variable()
	for p.accept(".") {
		target = p.field(target)
	}
	var params []string
	if p.accept(":") {
		target, params = p.field(target), []string{"self"}
	}
	return &Assign{[]Expr{target}, []Expr{p.function(line, params...)}, line}
}

func (p *parser) local() Statement {
	if p.accept("function") {
		v := p.declare(p.name())[0]
		return &LocalFunction{v, p.function(p.token.line)}
	}
	s, names := &Local{}, p.names()
	if p.accept("=") {
		s.Values = p.expressions()
	}
	s.Variables = p.declare(names...)
	return s
}

func (p *parser) callOrAssignment() Statement {
	s := &Assign{}
	for more := true; more; more = p.accept(",") {
		e := p.chain()
		_, isCall := e.(*Call)
		if isCall && len(s.Targets) == 0 {
			return e
		}
		if inParentheses := p.previous.kind == ")"; isCall || inParentheses {
			p.fail("syntax error")
		}
		s.Targets = append(s.Targets, e)
		p.checkLimit(p.scope, len(s.Targets), maxTargets, "variables in assignment")
	}
	p.expect("=")
	s.Values = p.expressions()
	s.Line = p.previous.line
	return s
}
