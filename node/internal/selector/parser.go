package selector

import (
	"slices"
	"unicode/utf8"
)

type operator uint8

const (
	opLiteral operator = iota
	opName
	opOr
	opAnd
	opNot
	opIsNull
	opIn
	opLike
	opBetween
	opNotBetween
	opEqual
	opUnequal
	opLess
	opAtMost
	opGreater
	opAtLeast
	opAdd
	opSubtract
	opMultiply
	opDivide
	opRemainder
)

var binaryOperators = map[string]operator{
	"OR": opOr, "AND": opAnd,
	"=": opEqual, "<>": opUnequal, "<": opLess, "<=": opAtMost, ">": opGreater, ">=": opAtLeast,
	"+": opAdd, "-": opSubtract, "*": opMultiply, "/": opDivide, "%": opRemainder,
}

// A node is an expression.
type node struct {
	op                 operator
	result             kind
	negated            bool // NOT IN, NOT LIKE
	left, right, upper *node
	value              Value    // a literal, or the text of a name
	set                []string // of IN, sorted
	pattern            pattern  // of LIKE
}

// A parser is a recursive descent parser with one method for each level of precedence, from parser.or to
// parser.primary.
type parser struct {
	lexer
	terms, items, depth int
}

func (p *parser) add(n node) *node {
	p.terms++
	if p.terms > maxTerms {
		p.fail("more than %d operands and operators", maxTerms)
	}
	return &n
}

func (p *parser) literal(v Value) *node { return p.add(node{result: v.kind, value: v}) }

func (p *parser) accept(symbol string) bool {
	found := p.token.kind == symbolToken && p.token.text == symbol
	if found {
		p.advance()
	}
	return found
}

func (p *parser) expect(symbol string) {
	if !p.accept(symbol) {
		p.expected(symbol)
	}
}

// operator consumes the next token if it is a binary operator between first and last, inclusive.
func (p *parser) operator(first, last operator) (operator, bool) {
	op := binaryOperators[p.token.text]
	return op, first <= op && op <= last && p.accept(p.token.text)
}

// require rejects an operand that can never have the wanted type.
func (p *parser) require(n *node, want kind) *node {
	if n.result != null && min(n.result, integer) != want {
		p.fail("expected %v, found %v that ends", want, n.result)
	}
	return n
}

func (p *parser) nested(parse func() *node) *node {
	p.depth++
	if p.depth > maxDepth {
		p.fail("nested more than %d deep", maxDepth)
	}
	n := parse()
	p.depth--
	return n
}

// chain parses left-associative operators whose operands and result have the same type.
func (p *parser) chain(first, last operator, k kind, operand func() *node) *node {
	n := operand()
	for op, ok := p.operator(first, last); ok; op, ok = p.operator(first, last) {
		n = p.add(node{op: op, result: k, left: p.require(n, k), right: p.require(operand(), k)})
	}
	return n
}

func (p *parser) or() *node      { return p.chain(opOr, opOr, boolean, p.and) }
func (p *parser) and() *node     { return p.chain(opAnd, opAnd, boolean, p.not) }
func (p *parser) sum() *node     { return p.chain(opAdd, opSubtract, integer, p.product) }
func (p *parser) product() *node { return p.chain(opMultiply, opRemainder, integer, p.signed) }

func (p *parser) not() *node {
	if p.accept("NOT") {
		return p.add(node{op: opNot, result: boolean, left: p.require(p.nested(p.not), boolean)})
	}
	return p.comparison()
}

func (p *parser) comparison() *node {
	n := node{result: boolean, left: p.sum()}
	if op, ok := p.operator(opEqual, opAtLeast); ok {
		n.op = op
		n.right = p.sum()
		if op >= opLess && (n.left.result == boolean || n.right.result == boolean) {
			p.fail("booleans can only be compared with = and <>")
		}
		return p.add(n)
	}
	n.negated = p.accept("NOT")
	switch {
	case p.accept("BETWEEN"):
		n.op = opBetween
		n.right = p.sum()
		if n.negated {
			n.op = opNotBetween
		}
		p.expect("AND")
		n.upper = p.sum()
	case p.accept("IN"):
		p.require(n.left, text)
		n.op = opIn
		n.set = p.list()
	case p.accept("LIKE"):
		p.require(n.left, text)
		n.op = opLike
		n.pattern = p.like()
	case n.negated:
		p.expected("BETWEEN, IN or LIKE")
	case p.accept("IS"):
		n.op = opIsNull
		n.negated = p.accept("NOT")
		p.expect("NULL")
	default:
		return n.left
	}
	return p.add(n)
}

func (p *parser) stringLiteral() string {
	if p.token.kind != stringToken {
		p.expected("a string in single quotes")
	}
	s := p.token.text
	p.advance()
	return s
}

func (p *parser) list() (set []string) {
	p.expect("(")
	for more := true; more; more = p.accept(",") {
		set = append(set, p.stringLiteral())
	}
	p.expect(")")
	p.items += len(set)
	slices.Sort(set)
	return set
}

func (p *parser) like() pattern {
	source := p.stringLiteral()
	escape := noEscape
	if p.accept("ESCAPE") {
		s := p.stringLiteral()
		if utf8.RuneCountInString(s) != 1 {
			p.fail("ESCAPE needs exactly one character")
		}
		escape, _ = utf8.DecodeRuneInString(s)
	}
	compiled, ok := compilePattern(source, escape)
	if !ok {
		p.fail("the LIKE pattern ends with its escape character")
	}
	return compiled
}

func (p *parser) signed() *node {
	op, ok := p.operator(opAdd, opSubtract)
	if !ok {
		return p.primary()
	}
	factor := int64(1)
	if op == opSubtract {
		if p.token.kind == numberToken {
			return p.number("-") // the smallest long has no positive counterpart
		}
		factor = -1
	}
	operand := p.require(p.nested(p.signed), integer)
	return p.add(node{op: opMultiply, result: integer, left: p.literal(Int(factor)), right: operand})
}

func (p *parser) number(sign string) *node {
	v, err := parseNumber(sign + p.token.text)
	if err != nil {
		p.fail("the number %.40s is malformed or out of range", p.token.text)
	}
	p.advance()
	return p.literal(v)
}

func (p *parser) primary() *node {
	switch t := p.token; {
	case t.kind == numberToken:
		return p.number("")
	case t.kind == stringToken:
		return p.literal(String(p.stringLiteral()))
	case t.kind == nameToken:
		p.advance()
		return p.add(node{op: opName, value: String(t.text)})
	case p.accept("TRUE"), p.accept("FALSE"):
		return p.literal(Bool(t.text == "TRUE"))
	case p.accept("("):
		n := p.nested(p.or)
		p.expect(")")
		return n
	case !p.accept("NULL"):
		p.expected("a name, a value or (")
	}
	return p.literal(Value{})
}
