package address

import "strings"

// parameters lists the allowed parameter keys of a destination, sorted.
var parameters = [...]string{
	"consumer-priority", "durable", "exclusive", "last-value", "last-value-key", "max-consumers", "non-destructive",
	"purge-on-no-consumers", "ring-size",
}

// readParameters validates a URI query and returns it sorted by key.
func readParameters(query string) (string, error) {
	if query == "" {
		return "", nil
	}
	var values [len(parameters)]string
	for more := true; more; {
		var pair string
		pair, query, more = strings.Cut(query, "&")
		key, value, _ := strings.Cut(pair, "=")
		at := 0
		for at < len(parameters) && parameters[at] != key {
			at++
		}
		switch {
		case at == len(parameters) || !validParameter(key, value):
			return "", malformedName("unknown-parameter")
		case values[at] != "":
			return "", malformedName("duplicate-parameter")
		}
		values[at] = value
	}
	b := []byte{}
	for i, value := range values {
		if value == "" {
			continue
		}
		if len(b) > 0 {
			b = append(b, '&')
		}
		b = append(append(append(b, parameters[i]...), '='), value...)
	}
	return string(b), nil
}

func validParameter(key, value string) bool {
	switch key {
	case "last-value-key":
		return value != ""
	case "consumer-priority", "max-consumers", "ring-size":
		digits := value
		if key == "consumer-priority" {
			digits = strings.TrimPrefix(value, "-")
		}
		for i := 0; i < len(digits); i++ {
			if digits[i] < '0' || digits[i] > '9' {
				return false
			}
		}
		return digits != "" && len(digits) <= 9
	}
	return value == "true" || value == "false"
}

// Parameter returns the value of a parameter, or "" if it is not set.
func (d Destination) Parameter(key string) string {
	for rest, more := d.Parameters, d.Parameters != ""; more; {
		var pair string
		pair, rest, more = strings.Cut(rest, "&")
		if k, value, _ := strings.Cut(pair, "="); k == key {
			return value
		}
	}
	return ""
}
