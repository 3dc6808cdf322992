package parse

import (
	"fmt"
	"slices"
)

// The limits allow all that Redis allows. Chains such as a+b+c or a.b.c do not count as nested, so only the size of the source limits the
// depth of a tree.
const (
	maxNesting  = 200 // of blocks and expressions
	maxLocals   = 200 // in scope at one point of a function
	maxTargets  = 200 // of an assignment
	maxUpvalues = 60  // of a function
)

// syntaxError is the panic that ends the parsing.
type syntaxError struct{ error }

type parser struct {
	lexer    lexer
	token    token // the next token
	previous token
	scope    *scope
	nesting  int
}

// scope is a function whose end the parser has not reached yet.
type scope struct {
	outer    *scope
	function *Function
	line     int                    // on which the function begins
	locals   []string               // the names of the variables in scope, the latest last
	byName   map[string][]*Variable // these variables; the last one hides the others
	loops    int                    // around the next token
}

// Program returns the syntax tree of a source. An error begins with the number of its line.
func Program(source string) (program *Function, err error) {
	defer func() {
		switch fault := recover().(type) {
		case nil:
		case syntaxError:
			program, err = nil, fault.error
		default:
			panic(fault)
		}
	}()
	program = &Function{IsVararg: true}
	p := &parser{lexer: lexer{rest: source, line: 1}}
	p.enter(program, 0)
	p.advance()
	program.Body = p.block()
	p.expect(endToken)
	return program, nil
}

func (p *parser) fail(format string, args ...any) {
	p.lexer.fail(fmt.Sprintf(format, args...), p.token.text)
}

// advance consumes the next token, and returns it.
func (p *parser) advance() token {
	p.previous, p.token = p.token, p.lexer.next()
	return p.previous
}

func (p *parser) at(kinds ...string) bool { return slices.Contains(kinds, p.token.kind) }

// accept consumes the next token if it has one of the kinds.
func (p *parser) accept(kinds ...string) bool {
	found := p.at(kinds...)
	if found {
		p.advance()
	}
	return found
}

func (p *parser) expect(kind string) token {
	if !p.at(kind) {
		p.fail("'%s' expected", kind)
	}
	return p.advance()
}

// expectClosing is expect for a token that ends what another token has begun.
func (p *parser) expectClosing(kind string, opening token) {
	if !p.at(kind) && opening.line != p.token.line {
		p.fail("'%s' expected (to close '%s' at line %d)", kind, opening.kind, opening.line)
	}
	p.expect(kind)
}

func (p *parser) name() string { return p.expect(nameToken).text }

func (p *parser) descend() {
	p.nesting++
	if p.nesting > maxNesting {
		p.lexer.fail("chunk has too many syntax levels", "")
	}
}

func (p *parser) ascend() { p.nesting-- }

// checkLimit fails if the function of a scope has too many of something.
func (p *parser) checkLimit(s *scope, count, limit int, what string) {
	switch {
	case count <= limit:
	case s.outer == nil:
		p.lexer.fail(fmt.Sprintf("main function has more than %d %s", limit, what), "")
	default:
		p.lexer.fail(fmt.Sprintf("function at line %d has more than %d %s", s.line, limit, what), "")
	}
}

// enter begins the scope of a function.
func (p *parser) enter(f *Function, line int) {
	p.scope = &scope{outer: p.scope, function: f, line: line, byName: map[string][]*Variable{}}
}

// declare makes new variables visible, and returns them.
func (p *parser) declare(names ...string) (variables []*Variable) {
	for _, name := range names {
		v := &Variable{Name: name}
		p.scope.byName[name] = append(p.scope.byName[name], v)
		variables = append(variables, v)
	}
	p.scope.locals = append(p.scope.locals, names...)
	p.checkLimit(p.scope, len(p.scope.locals), maxLocals, "local variables")
	return variables
}

// restoreLocals ends the scope of all variables but the first n.
func (s *scope) restoreLocals(n int) {
	for _, name := range s.locals[n:] {
		s.byName[name] = s.byName[name][:len(s.byName[name])-1]
	}
	s.locals = s.locals[:n]
}

// resolve returns the local variable that a name means in a scope, or nil.
func (p *parser) resolve(s *scope, name string) *Variable {
	if s == nil {
		return nil
	}
	if named := s.byName[name]; len(named) > 0 {
		v := named[len(named)-1]
		v.Used = true
		return v
	}
	v := p.resolve(s.outer, name)
	if v != nil && !slices.Contains(s.function.Upvalues, v) {
		v.Captured = true
		s.function.Upvalues = append(s.function.Upvalues, v)
		p.checkLimit(s, len(s.function.Upvalues), maxUpvalues, "upvalues")
	}
	return v
}

// function reads the parameters and the body of a function. params has those that the source does not name.
func (p *parser) function(line int, params ...string) *Function {
	f := &Function{}
	p.enter(f, line)
	p.expect("(")
	for more := !p.at(")"); more; more = !f.IsVararg && p.accept(",") {
		switch {
		case p.at(nameToken):
			params = append(params, p.name())
		case p.accept("..."):
			f.IsVararg = true
		default:
			p.fail("<name> or '...' expected")
		}
	}
	f.Params = p.declare(params...)
	if f.IsVararg {
		f.Arg = p.declare("arg")[0]
	}
	p.expect(")")
	f.Body = p.block()
	p.expectClosing("end", token{kind: "function", line: line})
	p.scope = p.scope.outer
	return f
}
