// Package configfile decodes a YAML configuration into a struct. [Decode] accepts common ways to write numbers, sizes
// and durations. It refuses ambiguous values and unknown keys, with their line number. The package has no shared
// mutable state.
//
// The YAML library is used only for parsing, because its decoder would truncate 100.000 to 100, skip a second document
// and name Go types in errors.
//
// Struct tags:
//
//	yaml:"key"          the key; ",inline" merges a struct's keys into its parent
//	unit:"bytes"        an integer that also accepts 64MiB
//	unit:"ms"           an integer of milliseconds that also accepts 5s
//	empty:"refuse"      the key must have a value if it is present, as numbers and booleans must
//	empty:"refuse-all"  so must all nested keys
//	shorthand:"true"    a single value in place of the struct sets this field
package configfile
