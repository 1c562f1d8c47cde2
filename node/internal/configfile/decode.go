package configfile

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/internal/mistakes"
)

// A Report says how the values were written, by their paths, such as users[0].name.
type Report struct {
	Lines    map[string]int
	Verbatim map[string]bool // the value has the tag !!str, so it is meant even if it looks like a mistake
}

// Decode decodes YAML into the struct that target points to. After an error, the struct may be partly filled.
func Decode(data []byte, target any) (Report, error) {
	report := Report{Lines: map[string]int{}, Verbatim: map[string]bool{}}
	root, err := readTree(data)
	if err == nil {
		err = field{report: &report}.decode(root, reflect.ValueOf(target).Elem())
	}
	return report, err
}

func errorAt(line int, format string, args ...any) error {
	return fmt.Errorf("line %d: %s", line, fmt.Sprintf(format, args...))
}

// field is a position in the target struct.
type field struct {
	report   *Report
	path     string
	tag      reflect.StructTag
	required bool // an enclosing key is tagged refuse-all
}

func (f field) child(key string, tag reflect.StructTag) field {
	required := f.required || f.tag.Get("empty") == "refuse-all"
	return field{f.report, strings.TrimPrefix(f.path+"."+key, "."), tag, required}
}

func (f field) fail(v *value, format string, args ...any) error {
	if f.path == "" {
		return errorAt(v.line, format, args...)
	}
	return errorAt(v.line, "%s: %s", f.path, fmt.Sprintf(format, args...))
}

func (f field) decode(v *value, to reflect.Value) error {
	f.report.Lines[f.path] = v.line
	if v.style == tagged {
		f.report.Verbatim[f.path] = true
	}
	if v.kind == null {
		// The default may be more permissive than the value that the author meant to write.
		hasDefault := to.Kind() == reflect.Pointer || to.Kind() == reflect.Bool || to.CanInt() || to.CanFloat()
		if hasDefault || f.required || f.tag.Get("empty") != "" {
			return f.fail(v, "the value is missing; give one or remove the key (%s)", quoteHint)
		}
		return nil
	}
	if _, custom := to.Addr().Interface().(encoding.TextUnmarshaler); !custom {
		switch to.Kind() {
		case reflect.Pointer:
			to.Set(reflect.New(to.Type().Elem()))
			return f.decode(v, to.Elem())
		case reflect.Struct:
			return f.decodeStruct(v, to)
		case reflect.Map:
			return f.decodeMap(v, to)
		case reflect.Slice:
			return f.decodeList(v, to)
		}
	}
	if v.kind != scalar {
		return f.fail(v, "expected %s, got %s", scalar, v.kind)
	}
	if err := f.decodeScalar(v.text, to); err != nil {
		return f.fail(v, "%v", err)
	}
	return nil
}

// keysOf returns the YAML keys of a struct type, including those of inline structs, and the field for each key.
func keysOf(t reflect.Type) (keys []string, fields []reflect.StructField) {
	for member := range t.Fields() {
		key, option, _ := strings.Cut(member.Tag.Get("yaml"), ",")
		if option == "inline" {
			innerKeys, inner := keysOf(member.Type)
			for i := range inner {
				inner[i].Index = slices.Concat(member.Index, inner[i].Index)
			}
			keys = append(keys, innerKeys...)
			fields = append(fields, inner...)
		} else if key != "" && key != "-" {
			keys = append(keys, key)
			fields = append(fields, member)
		}
	}
	return keys, fields
}

func (f field) decodeStruct(v *value, to reflect.Value) error {
	keys, fields := keysOf(to.Type())
	for _, member := range fields {
		if v.kind == scalar && member.Tag.Get("shorthand") != "" {
			return f.decode(v, to.FieldByIndex(member.Index))
		}
	}
	if v.kind != mapping {
		return f.fail(v, "expected %s (keys: %s), got %s", mapping, strings.Join(keys, ", "), v.kind)
	}
	for _, e := range v.entries {
		i := slices.Index(keys, e.key)
		if i < 0 {
			return f.fail(e.value, "unknown key %.60q; %s", e.key, suggest(e.key, keys))
		}
		if err := f.child(e.key, fields[i].Tag).decodeMember(e.value, to, fields[i]); err != nil {
			return err
		}
	}
	return nil
}

// decodeMember decodes one field of a struct. A string with the tag list:"Name" also takes a list: it gets the first
// item, and the field Name, a *[]string, gets the others.
func (f field) decodeMember(v *value, parent reflect.Value, member reflect.StructField) error {
	to := parent.FieldByIndex(member.Index)
	others := member.Tag.Get("list")
	if others == "" || v.kind != list {
		return f.decode(v, to)
	}
	var items []string
	if err := f.decode(v, reflect.ValueOf(&items).Elem()); err != nil || len(items) == 0 {
		return err
	}
	to.SetString(items[0])
	rest := items[1:]
	parent.FieldByName(others).Set(reflect.ValueOf(&rest))
	return nil
}

func suggest(key string, keys []string) string {
	if key != "" && key[0] >= '0' && key[0] <= '9' {
		return "a comma ends a value inside { }, so write numbers without commas"
	}
	plain := strings.NewReplacer("-", "", "_", "", " ", "").Replace(key)
	for _, known := range keys {
		if strings.EqualFold(known, plain) {
			return "did you mean " + known + "?"
		}
	}
	return "the keys here are " + strings.Join(keys, ", ")
}

func (f field) decodeMap(v *value, to reflect.Value) error {
	if v.kind != mapping {
		return f.fail(v, "expected %s, got %s", mapping, v.kind)
	}
	to.Set(reflect.MakeMap(to.Type()))
	for _, e := range v.entries {
		element := reflect.New(to.Type().Elem()).Elem()
		if err := f.child(e.key, "").decode(e.value, element); err != nil {
			return err
		}
		to.SetMapIndex(reflect.ValueOf(e.key).Convert(to.Type().Key()), element)
	}
	return nil
}

func (f field) decodeList(v *value, to reflect.Value) error {
	items := v.items
	if v.kind == scalar && v.text != "" && !strings.ContainsAny(v.text, ",; \n") {
		items = []*value{v}
		if v.style == unmarked && v.text[0] == '-' {
			return f.fail(v, `the "-" is part of the value; put a space after it to start a list item`)
		}
	} else if v.kind != list {
		return f.fail(v, `expected a list ([a, b], or one "- " line per item), got %s`, v.kind)
	}
	to.Set(reflect.MakeSlice(to.Type(), len(items), len(items)))
	for i, item := range items {
		at := f
		at.path = fmt.Sprintf("%s[%d]", f.path, i)
		if err := at.decode(item, to.Index(i)); err != nil {
			return err
		}
		if err := at.checkItem(item); err != nil {
			return err
		}
	}
	return nil
}

// checkItem refuses a list item that seems to be several. It is not split, because a name may hold any character.
func (f field) checkItem(item *value) error {
	if item.kind != scalar || item.style == tagged {
		return nil
	}
	mistake := mistakes.InItem(item.text)
	if item.style == quoted {
		mistake = mistakes.InPhrase(item.text)
	}
	if mistake == "" {
		return nil
	}
	return f.fail(item, "the value %s; give each item its own entry or ${VARIABLE}, or put !!str before a value that "+
		"is meant as it is", mistake)
}

func (f field) decodeScalar(text string, to reflect.Value) error {
	trimmed := strings.TrimSpace(text)
	switch custom, ok := to.Addr().Interface().(encoding.TextUnmarshaler); {
	case f.required && trimmed == "":
		return errors.New("the value is empty; give one or remove the key")
	case ok:
		return custom.UnmarshalText([]byte(text))
	case to.Kind() == reflect.String:
		to.SetString(text)
		return nil
	case to.Kind() == reflect.Bool:
		b, err := parseBool(trimmed)
		to.SetBool(b)
		return err
	case to.CanFloat():
		n, err := parseNumber(trimmed)
		to.SetFloat(n)
		return err
	case to.Type() == reflect.TypeFor[time.Duration]():
		d, err := parseDuration(trimmed)
		to.SetInt(int64(d))
		return err
	}
	parse := parseCount
	switch f.tag.Get("unit") {
	case "bytes":
		parse = parseSize
	case "ms":
		parse = parseMilliseconds
	}
	n, err := parse(trimmed)
	if to.OverflowInt(n) {
		return fmt.Errorf("%q is too large for a number of %d bits", text, to.Type().Bits())
	}
	to.SetInt(n)
	return err
}
