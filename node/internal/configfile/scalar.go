package configfile

import (
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"
)

func parseBool(text string) (bool, error) {
	switch strings.ToLower(text) {
	case "true", "yes", "on", "y", "1":
		return true, nil
	case "false", "no", "off", "n", "0":
		return false, nil
	}
	return false, fmt.Errorf("expected true or false (or yes, no, on, off), got %q", text)
}

var (
	spaces    = strings.NewReplacer("\u00a0", " ", "\u202f", " ", "\u2009", " ", "\u2019", "'", "\u2212", "-")
	ungroup   = strings.NewReplacer(" ", "", "'", "", ",", "", ".", "")
	ambiguous = regexp.MustCompile(`^[+-]?[1-9]\d{0,2}[.,]\d{3}$`)
	grouped   = regexp.MustCompile(`^[+-]?[1-9]\d{0,2}(([ ']\d{3})+|(,\d{3}){2,}|(\.\d{3}){2,})$`)
	padded    = regexp.MustCompile(`^[+-]?0+([1-9]\d+)$`)
	decimal   = regexp.MustCompile(`^[+-]?(\d+\.?\d*|\.\d+)([eE][+-]?\d{1,2})?$`)
	quantity  = regexp.MustCompile(`^([+-]?[\d.][\d.,_' ]*(?:[eE][+-]?\d+)?) *([\pL]*) *`)
)

// parseNumber parses a number without rounding, with or without digit grouping. It refuses ambiguous forms such as
// 1.000 and 010.
func parseNumber(text string) (*big.Rat, error) {
	digits := strings.ReplaceAll(strings.TrimSpace(spaces.Replace(text)), "_", "")
	switch {
	case ambiguous.MatchString(digits):
		fraction := strings.TrimSuffix(strings.TrimRight(strings.Replace(digits, ",", ".", 1), "0"), ".")
		if len(fraction) == len(digits) {
			fraction += "0"
		}
		return nil, fmt.Errorf("%q is ambiguous; write %s or %s", text, ungroup.Replace(digits), fraction)
	case padded.MatchString(digits):
		return nil, fmt.Errorf("%q is ambiguous (octal or decimal); remove the leading zero", text)
	case grouped.MatchString(digits):
		digits = ungroup.Replace(digits)
	}
	if n, err := strconv.ParseInt(digits, 0, 64); err == nil {
		return big.NewRat(n, 1), nil
	}
	if !decimal.MatchString(digits) {
		return nil, fmt.Errorf("expected a number such as 100000 or 100 000, got %q", text)
	}
	n, _ := new(big.Rat).SetString(digits) // cannot fail, because digits matches decimal
	return n, nil
}

func whole(n *big.Rat, text string) (int64, error) {
	if !n.IsInt() {
		return 0, fmt.Errorf("expected a whole number, got %q", text)
	}
	if !n.Num().IsInt64() {
		return 0, fmt.Errorf("%q is too large", text)
	}
	return n.Num().Int64(), nil
}

func parseCount(text string) (int64, error) {
	n, err := parseNumber(text)
	if err != nil {
		return 0, err
	}
	return whole(n, text)
}

var sizeUnits = map[string]int64{
	"": 1, "b": 1, "byte": 1, "bytes": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30,
}

// ParseSize reads a number of bytes, such as 4096, 64MiB or 1.5 GB.
func ParseSize(text string) (int64, error) {
	if n, err := parseCount(text); err == nil {
		return n, nil
	}
	plain := spaces.Replace(text)
	parts := quantity.FindStringSubmatch(plain)
	if parts == nil || parts[0] != plain || sizeUnits[strings.ToLower(parts[2])] == 0 {
		return 0, fmt.Errorf("expected a size such as 64MiB (units: B, kB, MB, GB, KiB, MiB, GiB), got %q", text)
	}
	n, err := parseNumber(parts[1])
	if err != nil {
		return 0, err
	}
	unit := sizeUnits[strings.ToLower(parts[2])]
	n.Mul(n, big.NewRat(unit, 1))
	if unit > 1 && n.Cmp(big.NewRat(1, 1)) > 0 {
		n.SetInt(new(big.Int).Quo(n.Num(), n.Denom())) // round down: 0.1GiB is not a whole number of bytes
	}
	return whole(n, text)
}

func durationUnit(name string) time.Duration {
	if name == "M" {
		return 0 // ambiguous: minutes or months
	}
	switch strings.ToLower(name) {
	case "ms", "msec", "millisecond", "milliseconds":
		return time.Millisecond
	case "s", "sec", "secs", "second", "seconds":
		return time.Second
	case "m", "min", "mins", "minute", "minutes":
		return time.Minute
	case "h", "hr", "hrs", "hour", "hours":
		return time.Hour
	case "d", "day", "days":
		return 24 * time.Hour
	case "w", "week", "weeks":
		return 7 * 24 * time.Hour
	}
	return 0
}

// ParseDuration reads a duration with units, such as 5s, 1h30m or 7 days. Only 0 needs no unit.
func ParseDuration(text string) (time.Duration, error) {
	if text == "0" {
		return 0, nil
	}
	sum := new(big.Rat)
	for rest, more := spaces.Replace(text), true; more; more = rest != "" {
		parts := quantity.FindStringSubmatch(rest)
		if parts == nil || durationUnit(parts[2]) == 0 || rest[0] == '-' {
			return 0, fmt.Errorf("expected a duration such as 5s (units: ms, s, m, h, d), got %q", text)
		}
		n, err := parseNumber(parts[1])
		if err != nil {
			return 0, err
		}
		sum.Add(sum, n.Mul(n, big.NewRat(int64(durationUnit(parts[2])), 1)))
		rest = rest[len(parts[0]):]
	}
	n, err := whole(sum, text)
	return time.Duration(n), err
}

// parseMilliseconds reads a duration, or a bare number of milliseconds.
func parseMilliseconds(text string) (int64, error) {
	if n, err := parseCount(text); err == nil || strings.TrimRight(text, "0123456789") != text {
		return n, err
	}
	d, err := ParseDuration(text)
	if err == nil && d%time.Millisecond != 0 {
		err = fmt.Errorf("expected whole milliseconds, got %q", text)
	}
	return d.Milliseconds(), err
}
