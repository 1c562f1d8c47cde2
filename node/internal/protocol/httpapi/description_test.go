package httpapi

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
)

type object = map[string]any

var document = func() (d object) {
	if err := json.Unmarshal(description, &d); err != nil {
		panic(err)
	}
	return d
}()

// at follows keys and references. It returns nil if one is missing.
func at(o object, keys ...string) object {
	if ref, ok := o["$ref"].(string); ok {
		o = at(document, strings.Split(ref, "/")[1:]...)
	}
	if len(keys) == 0 {
		return o
	}
	next, _ := o[keys[0]].(object)
	return at(next, keys[1:]...)
}

func (r *route) operation() object {
	return at(document, "paths", "/"+r.pattern, strings.ToLower(r.method))
}

// CheckResponse returns how a response differs from the description.
func CheckResponse(request *http.Request, status, contentType, body string) error {
	c := &call{request: request}
	if c.findRoute() != nil || request.Method == http.MethodOptions {
		return nil
	}
	kind, _, _ := strings.Cut(contentType, ";")
	content := at(c.route.operation(), "responses", status, "content", kind)
	if content == nil {
		return fmt.Errorf("the description has no such response of type %q", kind)
	}
	if kind != jsonType {
		return nil
	}
	var value any
	if err := json.Unmarshal([]byte(body), &value); err != nil {
		return err
	}
	return conforms(value, at(content, "schema"))
}

// conforms is stricter than JSON Schema: an object with described properties may have no others.
func conforms(value any, schema object) error {
	types := map[any]string{"object": "map[string]interface {}", "array": "[]interface {}", "string": "string",
		"integer": "float64", "number": "float64", "boolean": "bool"}
	if kind := schema["type"]; kind != nil && types[kind] != fmt.Sprintf("%T", value) {
		return fmt.Errorf("%v is no %s", value, kind)
	}
	if items := at(schema, "items"); items != nil {
		for _, item := range value.([]any) {
			if err := conforms(item, items); err != nil {
				return err
			}
		}
	}
	if schema["properties"] == nil {
		return nil
	}
	for _, name := range schema["required"].([]any) {
		if _, ok := value.(object)[name.(string)]; !ok {
			return fmt.Errorf("%s is missing", name)
		}
	}
	for name, member := range value.(object) {
		if property := at(schema, "properties", name); property == nil {
			return fmt.Errorf("%s is not described", name)
		} else if err := conforms(member, property); err != nil {
			return err
		}
	}
	return nil
}

func TestTheDescriptionHasExactlyTheRoutesAndTheirOptions(t *testing.T) {
	operations := map[string]bool{}
	for path, methods := range at(document, "paths") {
		for method := range methods.(object) {
			operations[strings.ToUpper(method)+" "+path] = true
		}
	}
	for _, r := range routes {
		operation := r.operation()
		if delete(operations, r.method+" /"+r.pattern); operation == nil {
			t.Fatalf("%s %s is not described", r.method, r.pattern)
		}
		parameters, _ := operation["parameters"].([]any)
		names := map[any][]string{}
		for _, p := range parameters {
			p := at(p.(object))
			names[p["in"]] = append(names[p["in"]], p["name"].(string))
			checkBounds(t, p)
		}
		if !slices.Equal(names["query"], r.options) || len(names["path"]) != strings.Count(r.pattern, "{") ||
			slices.Contains(names["header"], keyHeader) != (r.method != http.MethodGet) ||
			(operation["requestBody"] != nil) != (r.maxBody > 0) {
			t.Errorf("%s is described with %v and the body %v", r.pattern, names, operation["requestBody"])
		}
	}
	if len(operations) > 0 {
		t.Errorf("described but not served: %v", slices.Collect(maps.Keys(operations)))
	}
}

func checkBounds(t *testing.T, parameter object) {
	schema, name := at(parameter, "schema"), parameter["name"].(string)
	if schema["type"] != "integer" {
		return
	}
	least, most := int64(schema["minimum"].(float64)), int64(schema["maximum"].(float64))
	for n, valid := range map[int64]bool{least - 1: false, least: true, most: true, most + 1: false} {
		if err := new(call).setOption(name, fmt.Sprint(n)); (err == nil) != valid {
			t.Errorf("%s=%d: got %v", name, n, err)
		}
	}
}
