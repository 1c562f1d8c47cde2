package main

import (
	"os"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/destinations"
)

// The keys are explained on many pages, so a reader finds them only through the index.
func TestManualIndexesEveryConfigurationKey(t *testing.T) {
	page, err := os.ReadFile("../../docs/configuration.md")
	check(t, err)
	_, index, _ := strings.Cut(string(page), "\n## All keys\n")
	for section := range reflect.TypeFor[destinations.Config]().Fields() {
		name := yamlKey(section)
		if name == "" {
			continue
		}
		row := regexp.MustCompile("(?m)^\\| `" + name + "` \\|.*").FindString(index)
		if row == "" {
			t.Errorf("the index has no row for %s", name)
		}
		for _, key := range keysBelow(section.Type) {
			if !strings.Contains(row, "`"+key+"`") {
				t.Errorf("the row of %s lacks %s", name, key)
			}
		}
	}
}

// yamlKey is empty for a field that has no key of its own.
func yamlKey(field reflect.StructField) string {
	key, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
	return strings.TrimPrefix(key, "-")
}

func keysBelow(value reflect.Type) (keys []string) {
	switch value.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return keysBelow(value.Elem())
	case reflect.Struct:
		for field := range value.Fields() {
			key := yamlKey(field)
			if key != "" {
				keys = append(keys, key)
			}
			keys = append(keys, keysBelow(field.Type)...)
		}
	}
	return keys
}
