package main

import (
	"fmt"
	"os"
	"strings"

	"github.com/spf13/pflag"
)

// flagsFromEnvironment sets each flag that is not on the command line from its HYROUTE_ variable.
func flagsFromEnvironment(flags *pflag.FlagSet) (err error) {
	flags.VisitAll(func(f *pflag.Flag) {
		name := "HYROUTE_" + strings.ToUpper(strings.ReplaceAll(f.Name, "-", "_"))
		text := strings.TrimSpace(os.Getenv(name))
		if f.Changed || text == "" {
			return
		}
		for _, value := range flagValues(f, text) {
			setErr := f.Value.Set(value)
			if setErr != nil && err == nil {
				err = usageError{fmt.Errorf("%s: %q is not a valid %s for --%s", name, value, f.Value.Type(), f.Name)}
			}
		}
	})
	return err
}

// flagValues converts the text of an environment variable to the values of flag f. The text of a repeatable flag is
// split at spaces, and that of a list flag also at commas. A flag whose value is optional accepts words such as yes and
// no.
func flagValues(f *pflag.Flag, text string) []string {
	switch f.Value.Type() {
	case "stringArray":
		return strings.Fields(text)
	case "stringSlice":
		return strings.Fields(strings.ReplaceAll(text, ",", " "))
	}
	if f.NoOptDefVal != "" {
		switch strings.ToLower(text) {
		case "1", "true", "yes", "on":
			return []string{f.NoOptDefVal}
		case "0", "false", "no", "off":
			return nil
		}
	}
	return []string{text}
}
