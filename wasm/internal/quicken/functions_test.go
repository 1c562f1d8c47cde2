package quicken

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/wasm/internal/format"
)

// names are those of the instructions in these tests. One that is followed by numbers has them behind its name.
var names = map[string][]byte{
	"unreachable": {format.OpUnreachable}, "nop": {format.OpNop}, "block": {format.OpBlock, format.NoValue}, "loop": {format.OpLoop, format.NoValue}, "if": {format.OpIf, format.NoValue}, "end": {format.OpEnd},
	"br": {format.OpBr}, "br_if": {format.OpBrIf}, "br_table": {format.OpBrTable}, "return": {format.OpReturn}, "call": {format.OpCall}, "call_indirect": {format.OpCallIndirect},
	"get": {format.OpLocalGet}, "set": {format.OpLocalSet}, "tee": {format.OpLocalTee}, "global.get": {format.OpGlobalGet}, "global.set": {format.OpGlobalSet}, "const": {format.OpI32Const},
	"eqz": {format.OpI32Eqz}, "add": {format.OpI32Add},
}

// assemble makes a function of a parameter and three locals. Numbers are below 64.
func assemble(t *testing.T, text string) *function {
	t.Helper()
	body := []byte{1, 3, 0x7f}
	var table []byte // the entries of the table that is being read
	for _, word := range append(strings.Fields(text), "") {
		if n, err := strconv.Atoi(word); err == nil {
			table = append(table, byte(n))
			continue
		}
		if len(table) > 0 && body[len(body)-1] == format.OpBrTable {
			body = append(body, byte(len(table)-1))
		}
		body, table = append(body, table...), nil
		b, ok := names[word]
		if !ok && word != "" {
			t.Fatalf("no instruction %q", word)
		}
		body = append(body, b...)
	}
	f, err := readFunction(body)
	if err != nil {
		t.Fatal(err)
	}
	return f
}

func (f *function) String() string {
	var words []string
	for _, x := range f.list {
		best, rest := "?", x.Bytes
		for name, b := range names {
			if after, ok := strings.CutPrefix(string(x.Bytes), string(b)); ok && (best == "?" || len(after) < len(rest)) {
				best, rest = name, []byte(after)
			}
		}
		if x.Op == format.OpBrTable {
			rest = rest[1:]
		}
		words = append(words, best)
		for _, n := range rest {
			words = append(words, fmt.Sprint(n))
		}
	}
	return strings.Join(words, " ")
}

func TestFunctions(t *testing.T) {
	tests := []struct{ name, before, after string }{
		{
			"a jump forward becomes a branch, and nothing needs the table",
			`loop block block block get 0 br_table 0 1 2 end get 3 if const 2 set 0 br 3 end
				end get 3 set 2
				end const 0 return
				end unreachable end`,
			`block get 3 br_if 0 get 3 set 2 end const 0 return unreachable end`,
		},
		{
			"a jump out of two, the other way falls through",
			`loop block block block block get 0 br_table 0 1 2 3 end get 3 if const 2 set 0 br 4 end const 3 set 0 br 3
				end get 3 set 2
				end get 2 set 3
				end const 0 return
				end unreachable end`,
			`block block get 3 br_if 0 br 1 get 3 set 2 end get 2 set 3 end const 0 return unreachable end`,
		},
		{
			"where a call returns to is entered by the table, as is where a jump leads back; an entry for another part traps",
			`block loop block block block get 0 br_table 0 1 1 2 end const 0 call 5 br_if 3
				end get 3 if const 1 set 0 br 2 end
				end const 0 return
				end unreachable end const 1 end`,
			`block block loop block block get 0 eqz br_if 0 get 0 br_table 0 1 1 3 end const 0 call 5 br_if 3
				end get 3 if const 1 set 0 br 1 end
				const 0 return
				end end unreachable end const 1 end`,
		},
		{
			"nothing goes on behind a call that never returns",
			`block block block get 0 br_table 0 1 end const 0 call 5 br_if 1
				end unreachable
				unreachable end const 1 end`,
			`block const 0 call 5 br_if 0 unreachable unreachable end const 1 end`,
		},
		{
			"deferred calls are run after a panic",
			`block block block block get 0 br_table 0 1 2 end get 2 set 3
				end nop get 1 const 8 add tee 1 global.set 0 const 0 call 5 br_if 1
				end const 0 return
				unreachable end const 1 end`,
			`block block block block get 0 eqz br_if 0 get 0 br_table 0 1 2 end get 2 set 3
				end nop get 1 const 8 add tee 1 global.set 0 const 0 call 5 br_if 1
				end const 0 return
				unreachable end const 1 end`,
		},
		{
			"a call in the midst of a part never comes back",
			`block block get 0 br_table 0 end get 2 if const 0 call 5 global.get 0 set 1 br_if 1 end const 0 return unreachable end const 1 end`,
			`block get 2 if const 0 call 5 br 1 end const 0 return unreachable end const 1 end`,
		},
		{
			"a call by a pointer keeps it where jumps are noted",
			`block block get 0 br_table 0 end get 3 set 0 const 0 get 0 call_indirect 0 0 return unreachable end const 1 end`,
			`block get 3 set 0 const 0 get 0 call_indirect 0 0 return unreachable end const 1 end`,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			f := assemble(t, test.before)
			if err := f.quicken(); err != nil {
				t.Fatal(err)
			}
			if got, want := f.String(), strings.Join(strings.Fields(test.after), " "); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		})
	}
}

func TestOtherTablesAreRefused(t *testing.T) {
	tests := []struct{ name, text string }{
		{"a second table", `block block get 0 br_table 0 end block get 2 br_table 0 end unreachable end const 1 end`},
		{"a table of something else", `block block get 2 br_table 0 end unreachable end const 1 end`},
		{"more entries than blocks", `block get 0 br_table 0 1 end unreachable end`},
		{"a branch into a part", `block block block get 0 br_table 0 1 end br 0 end unreachable end const 1 end`},
		{"a jump without a target", `loop block get 0 br_table 0 end br 0 end unreachable end`},
		{"a target that is read", `block block get 0 br_table 0 end get 0 set 2 unreachable end const 1 end`},
		{"no trap behind the parts", `block block get 0 br_table 0 end const 0 return end const 1 end`},
		{"an end too many", `block get 0 br_table 0 end unreachable end end`},
	}
	for _, test := range tests {
		f := assemble(t, test.text)
		before := slices.Clone(f.list)
		if err := f.quicken(); err != errTable {
			t.Errorf("%s: got %v, and %s", test.name, err, f)
		}
		if len(before) != len(f.list) {
			t.Errorf("%s: it was changed", test.name)
		}
	}
}
