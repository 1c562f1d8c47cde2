package host

import (
	"reflect"

	"github.com/hyroute/hyroute/runtime/message"
)

// A sentError replaces a nested error that encoding/json would write as {}. JavaScript sends an Error in this form.
type sentError struct {
	Name    string `json:"name"`
	Message string `json:"message"`
}

func (e sentError) Error() string { return e.Message }

// An errorReplacer copies values, with a sentError for each error without exported fields that an interface holds.
type errorReplacer struct {
	depth  int
	cyclic bool // an embedded field can be so although the value was encoded
}

func (r *errorReplacer) copy(v reflect.Value) reflect.Value {
	r.cyclic = r.cyclic || r.depth > maxValueDepth
	if r.cyclic || v.IsZero() || encodesItself(v.Type(), message.JSON) {
		return v
	}
	r.depth++
	defer func() { r.depth-- }()
	result := reflect.New(v.Type()).Elem()
	result.Set(v)
	switch v.Kind() {
	case reflect.Interface:
		if err, ok := v.Interface().(error); ok && isReplaceable(v) {
			return reflect.ValueOf(sentError{"Error", err.Error()})
		}
		result.Set(r.copy(v.Elem()))
	case reflect.Pointer:
		result.Set(reflect.New(v.Type().Elem()))
		result.Elem().Set(r.copy(v.Elem()))
	case reflect.Slice, reflect.Array:
		if v.Kind() == reflect.Slice {
			result.Set(reflect.MakeSlice(v.Type(), v.Len(), v.Len()))
		}
		for i := range v.Len() {
			result.Index(i).Set(r.copy(v.Index(i)))
		}
	case reflect.Map:
		result.Set(reflect.MakeMap(v.Type()))
		for key, element := range v.Seq2() {
			result.SetMapIndex(key, r.copy(element))
		}
	case reflect.Struct:
		for field, element := range result.Fields() {
			if field.IsExported() && field.Tag.Get("json") != "-" {
				element.Set(r.copy(element))
			}
		}
	}
	return result
}

// isReplaceable reports whether an interface can hold a sentError, and has an error of which nothing would arrive.
func isReplaceable(holder reflect.Value) bool {
	err := reflect.Indirect(holder.Elem())
	fits := reflect.TypeFor[sentError]().Implements(holder.Type())
	return fits && isOpaque(err) && !encodesItself(err.Type(), message.JSON)
}
