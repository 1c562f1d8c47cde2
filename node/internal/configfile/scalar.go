package configfile

import (
	"fmt"
	"math"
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
	ambiguous = regexp.MustCompile(`^[+-]?([1-9]\d{0,2}[.,]\d{3}|0[0_]*[1-9][\d_]+)$`)
	grouped   = regexp.MustCompile(`^[+-]?[1-9]\d{0,2}( \d{3})+$`)
	quantity  = regexp.MustCompile(`^([+-]?[\d.][\d.,_ ]*(?:[eE][+-]?\d+)?) *([\pL]*) *`)
)

// parseNumber reads a number as Go writes it, or with spaces between the thousands.
func parseNumber(text string) (float64, error) {
	digits := strings.TrimSpace(text)
	if ambiguous.MatchString(digits) {
		return 0, fmt.Errorf("%q is ambiguous; write it without a thousands separator or a leading zero, and a "+
			"fraction with another number of decimals", text)
	}
	if grouped.MatchString(digits) {
		digits = strings.ReplaceAll(digits, " ", "")
	}
	n, err := strconv.ParseFloat(digits, 64)
	if err != nil || math.IsNaN(n) || math.IsInf(n, 0) {
		return 0, fmt.Errorf("expected a number such as 100000 or 100 000, got %q", text)
	}
	return n, nil
}

func whole(n float64, text string) (int64, error) {
	if n != math.Trunc(n) {
		return 0, fmt.Errorf("expected a whole number, got %q", text)
	}
	if math.Abs(n) >= math.MaxInt64 {
		return 0, fmt.Errorf("%q is too large", text)
	}
	return int64(n), nil
}

func parseCount(text string) (int64, error) {
	if n, err := strconv.ParseInt(text, 0, 64); err == nil && !ambiguous.MatchString(text) {
		return n, nil // exact beyond 2^53 too
	}
	n, err := parseNumber(text)
	if err != nil {
		return 0, err
	}
	return whole(n, text)
}

var sizeUnits = map[string]float64{
	"": 1, "b": 1, "byte": 1, "bytes": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"kib": 1 << 10, "mib": 1 << 20, "gib": 1 << 30, "tib": 1 << 40, "ki": 1 << 10, "mi": 1 << 20, "gi": 1 << 30,
}

// parseSize reads a number of bytes, such as 4096, 64MiB or 1.5 GB.
func parseSize(text string) (int64, error) {
	if n, err := parseCount(text); err == nil {
		return n, nil
	}
	parts := quantity.FindStringSubmatch(text)
	if parts == nil || parts[0] != text || sizeUnits[strings.ToLower(parts[2])] == 0 {
		return 0, fmt.Errorf("expected a size such as 64MiB (units: B, kB, MB, GB, KiB, MiB, GiB), got %q", text)
	}
	n, err := parseNumber(parts[1])
	if err != nil {
		return 0, err
	}
	unit := sizeUnits[strings.ToLower(parts[2])]
	if n *= unit; unit > 1 && n > 1 {
		n = math.Round(n) // 0.1GiB is not a whole number of bytes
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

// parseDuration reads a duration with units, such as 5s, 1h30m or 7 days. Only 0 needs no unit.
func parseDuration(text string) (time.Duration, error) {
	if text == "0" {
		return 0, nil
	}
	var sum float64
	for rest, more := text, true; more; more = rest != "" {
		parts := quantity.FindStringSubmatch(rest)
		if parts == nil || durationUnit(parts[2]) == 0 || rest[0] == '-' {
			return 0, fmt.Errorf("expected a duration such as 5s (units: ms, s, m, h, d), got %q", text)
		}
		n, err := parseNumber(parts[1])
		if err != nil {
			return 0, err
		}
		sum += math.Round(n * float64(durationUnit(parts[2])))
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
	d, err := parseDuration(text)
	if err == nil && d%time.Millisecond != 0 {
		err = fmt.Errorf("expected whole milliseconds, got %q", text)
	}
	return d.Milliseconds(), err
}
