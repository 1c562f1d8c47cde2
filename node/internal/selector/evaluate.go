package selector

import (
	"cmp"
	"math"
	"slices"
)

// An evaluation applies a selector to one message.
type evaluation struct {
	source Source
	work   int // the remaining work budget, which starts at maxWork
}

// condition returns true, false or unknown.
func (e *evaluation) condition(n *node) Value {
	if v := e.value(n).as(boolean); v.kind == boolean {
		return v
	}
	return Value{}
}

func (e *evaluation) value(n *node) Value {
	if e.work < 0 {
		return Value{}
	}
	switch n.op {
	case opLiteral:
		return n.value
	case opName:
		return e.source.Lookup(n.value.text)
	case opOr, opAnd:
		left := e.condition(n.left)
		decisive := n.op == opOr
		if left.is(decisive) {
			return left
		}
		return combine(decisive, left, e.condition(n.right))
	case opNot:
		return e.condition(n.left).not()
	case opIsNull:
		return Bool((e.value(n.left).kind == null) != n.negated)
	case opIn, opLike:
		return e.member(n, e.value(n.left).as(text))
	case opBetween:
		v := e.value(n.left)
		return combine(false, e.compare(opAtLeast, v, e.value(n.right)), e.compare(opAtMost, v, e.value(n.upper)))
	case opNotBetween:
		v := e.value(n.left)
		return combine(true, e.compare(opLess, v, e.value(n.right)), e.compare(opGreater, v, e.value(n.upper)))
	case opAdd, opSubtract, opMultiply, opDivide, opRemainder:
		return calculate(n.op, e.value(n.left).as(integer), e.value(n.right).as(integer))
	}
	return e.compare(n.op, e.value(n.left), e.value(n.right))
}

// combine is three-valued OR if decisive is true, and AND if it is false.
func combine(decisive bool, a, b Value) Value {
	switch {
	case a.is(decisive) || b.is(decisive):
		return Bool(decisive)
	case a.kind == null || b.kind == null:
		return Value{}
	}
	return Bool(!decisive)
}

func (e *evaluation) member(n *node, v Value) Value {
	switch {
	case v.kind == null:
		return v
	case v.kind != text:
		return Bool(false)
	case n.op == opLike:
		return Bool(n.pattern.matches(v.text, &e.work) != n.negated)
	}
	_, found := slices.BinarySearch(n.set, v.text)
	return Bool(found != n.negated)
}

// compare returns unknown if either side is NULL, and false for values of different types.
func (e *evaluation) compare(op operator, a, b Value) Value {
	if a.kind == untyped && b.kind == untyped && op >= opLess {
		if x, y := a.as(integer), b.as(integer); x.kind.numeric() && y.kind.numeric() {
			a, b = x, y
		}
	}
	a, b = a.as(b.kind), b.as(a.kind)
	switch wider := max(a.kind, b.kind); {
	case a.kind == null || b.kind == null:
		return Value{}
	case a.kind.numeric() && b.kind.numeric() && wider != integer:
		return Bool(holds(op, a.promoted(wider), b.promoted(wider)))
	case a.kind != b.kind || a.kind == boolean && op >= opLess:
		return Bool(false)
	case a.kind == text:
		e.work -= min(len(a.text), len(b.text))
		return Bool(holds(op, a.text, b.text))
	}
	return Bool(holds(op, a.bits, b.bits))
}

func holds[T cmp.Ordered](op operator, a, b T) bool {
	switch op {
	case opEqual:
		return a == b
	case opUnequal:
		return a != b
	case opLess:
		return a < b
	case opAtMost:
		return a <= b
	case opGreater:
		return a > b
	}
	return a >= b
}

// calculate follows Java's numeric promotion. Dividing an integer by zero gives NULL.
func calculate(op operator, a, b Value) Value {
	wider := max(a.kind, b.kind)
	switch {
	case !a.kind.numeric() || !b.kind.numeric(), wider == integer && op >= opDivide && b.bits == 0:
		return Value{}
	case wider == integer:
		return Int(apply(op, a.bits, b.bits, func(a, b int64) int64 { return a % b }))
	}
	result := apply(op, a.promoted(wider), b.promoted(wider), math.Mod)
	if wider == float {
		return Float(float32(result))
	}
	return Double(result)
}

func apply[T int64 | float64](op operator, a, b T, remainder func(T, T) T) T {
	switch op {
	case opAdd:
		return a + b
	case opSubtract:
		return a - b
	case opMultiply:
		return a * b
	case opDivide:
		return a / b
	}
	return remainder(a, b)
}
