package configfile

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"
)

type sample struct {
	Count  int                 `yaml:"count"`
	Size   int                 `yaml:"size" unit:"bytes"`
	Delay  int                 `yaml:"delay" unit:"ms"`
	Time   time.Duration       `yaml:"time"`
	Open   *bool               `yaml:"open"`
	Name   string              `yaml:"name" shorthand:"true"`
	Names  []string            `yaml:"names"`
	When   map[string][]string `yaml:"when"`
	Trim   bool                `yaml:"trim"`
	Nested []sample            `yaml:"nested" empty:"refuse-all"`
}

var accepted = map[string]sample{
	"":                              {},
	"# nothing\n":                   {},
	"\ufeffcount: 1\r\nname: a\r\n": {Count: 1, Name: "a"},
	"\xff\xfen\x00a\x00m\x00e\x00:\x00 \x00\xe9\x00": {Name: "é"},
	"%YAML 1.2\n---\ncount: 1\n---\n# end":           {Count: 1},
	"---\n# a\ncount: 1\n \t\n\t\nname: a\n...\n":    {Count: 1, Name: "a"},
	"count: 0x10":                            {Count: 16},
	"count: 100 000":                         {Count: 100000},
	"count: 100_000":                         {Count: 100000},
	"count: 1e6":                             {Count: 1000000},
	"count: 10.0":                            {Count: 10},
	`count: "-1"`:                            {Count: -1},
	"size: 64MiB":                            {Size: 64 << 20},
	"size: 1.5 gb":                           {Size: 1_500_000_000},
	"size: 0.1KiB":                           {Size: 102},
	"delay: 5s":                              {Delay: 5000},
	"delay: 1 000":                           {Delay: 1000},
	"time: 1h 30 min":                        {Time: 90 * time.Minute},
	"time: 7d":                               {Time: 168 * time.Hour},
	"open: No":                               {Open: new(false)},
	"open: on":                               {Open: new(true)},
	"names: [007, no, 1.10]":                 {Names: []string{"007", "no", "1.10"}},
	"names: a":                               {Names: []string{"a"}},
	"name: $2a$10$abc # ${UNSET_}":           {Name: "$2a$10$abc"},
	"{name: ${TRICKY}, count: ${UNSET_:-3}}": {Name: "a, open: yes #\n${X}", Count: 3},
	"{names: [a:b, c::d], count:1}":          {Names: []string{"a:b", "c::d"}, Count: 1},
	"{when: {a:b: c:d, e:f:g: [h]}}":         {When: map[string][]string{"a:b": {"c:d"}, "e:f:g": {"h"}}},
	"{when: {https://a.example/b:c: d}}":     {When: map[string][]string{"https://a.example/b:c": {"d"}}},
	"name: '[c:d] e:f: g' # h:i: [j:k":       {Name: "[c:d] e:f: g"},
	"name: $${TRICKY}":                       {Name: "${TRICKY}"},
	"nested:\n- &a {count: 1, name: a}\n- {name: b, <<: *a}\n- c": {
		Nested: []sample{{Count: 1, Name: "a"}, {Count: 1, Name: "b"}, {Name: "c"}},
	},
}

func TestValuesAsPeopleTypeThem(t *testing.T) {
	t.Setenv("TRICKY", "a, open: yes #\n${X}")
	for text, want := range accepted {
		var got sample
		if _, err := Decode([]byte(text), &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, %v; want %+v", text, got, err, want)
		}
	}
}

func TestRefusalsNameLineAndCause(t *testing.T) {
	for text, want := range map[string]string{
		"\ncount: 100.000":                  `line 2: count: "100.000" is ambiguous`,
		"count: 1\n...\n...\nopen: no":      "line 4",
		"count: 1\n---\n...\nopen: no":      "line 4",
		"count: 0_10":                       "leading zero",
		"count: 1,000,000":                  "expected a number",
		"count: 100\u202f000":               "expected a number",
		"count: NaN":                        "expected a number",
		"size: 1,5 GB":                      "expected a number",
		"n\x00a\x00":                        "byte order mark",
		"count: 1\n---\n---\nopen: no":      "line 3: a second",
		"count: 1\n---\n# a\n---\nopen: no": "line 4: a second",
		"count: 1\n...\n---\nopen: no":      "line 4: this is in a second",
		"count: 1,500":                      "ambiguous",
		"size: 1.500MB":                     "ambiguous",
		"delay: 1.000":                      "ambiguous",
		"count: 010":                        "leading zero",
		"count: 1.5":                        "whole number",
		"count: 10 00":                      "expected a number",
		"count: 1e30":                       "too large",
		"{count: 100,000}":                  "without commas",
		"size: 64M":                         "MiB",
		"time: 5":                           "such as 5s",
		"open: maybe":                       "true or false",
		"nested:\n# - a":                    "line 1: nested: the value is missing",
		"nested:\n- name: #":                "line 2: nested[0].name: the value is missing",
		"count: 1\n---\nopen: no":           "line 3: this is in a second YAML document",
		"count: 1\n...\nopen: no":           "line 3: this is in a second YAML document",
		"count: 1\n--- {open: no}":          "line 2: this is in a second YAML document",
		"{count: 1}\n{open: no}":            "line 2",
		"  count: 1\nopen: no":              "line 2",
		"open: no\nopen: yes":               "line 2",
		"Count: 1":                          "did you mean count?",
		"name: [a]":                         "expected a single value, got a list",
		"names: a, b":                       "expected a list",
		"names:\n- a\n  - b":                "indented too far",
		"names:\n\t- a":                     "line 2: invalid YAML: indent with spaces",
		"name: ${UNSET_}":                   "UNSET_ is not set",
		"name: ${A B}":                      "${NAME}",
		"name: *.a":                         "needs quotes",
		"name: “a”":                         "typographic",
		"name: caf\xe9":                     "UTF-8",
		"name: !include other.yaml":         "not supported",
	} {
		if _, err := Decode([]byte(text), &sample{}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func TestABlankValueIsRefusedIfItsDefaultMayBeUnwanted(t *testing.T) {
	for key, refused := range map[string]bool{"count:": true, "open: ~": true, "trim:": true, "name:": false} {
		_, err := Decode([]byte("size: 1\n"+key), &sample{})
		if strings.HasPrefix(fmt.Sprint(err), "line 2: ") != refused {
			t.Errorf("%q: got %v", key, err)
		}
	}
}

func TestItemsThatSeemToBeSeveralAreRefused(t *testing.T) {
	t.Setenv("TWO", "a b")
	for text, want := range map[string]string{
		`names: [x, "a,b"]`:       "line 1: names[1]: the value is one item, although it holds ','",
		"names:\n- a b":           "line 2: names[0]: the value is one item, although it holds a space",
		`names: ["${TWO}"]`:       "a space",
		"nested: [a;b]":           "nested[0]",
		"names:\n  -a":            "put a space after it",
		`names: ["a b", "c:d e"]`: "",
		`names: [!!str "a, b"]`:   "",
		"names:\n- !!str ${TWO}":  "",
	} {
		_, err := Decode([]byte(text), &sample{})
		if !strings.Contains(fmt.Sprint(err), want) || want == "" && err != nil {
			t.Errorf("%q: got %v, want %q", text, err, want)
		}
	}
}

func FuzzDecode(f *testing.F) {
	for text := range accepted {
		f.Add(text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if _, err := Decode([]byte(text), &sample{}); err != nil && !strings.HasPrefix(err.Error(), "line ") {
			t.Errorf("%q: error without a line: %v", text, err)
		}
	})
}
