package policy

import (
	"strings"

	"github.com/hyroute/hyroute/runtime/jsontext"
)

// timeOperand parses a date, weekday or time into the numeric form that timeValue returns.
func (r *reader) timeOperand(c *condition, v *jsontext.Value, where string) (n int) {
	text := fold(v.Text)
	bound := c.operator > like
	ok := false
	expected := ""
	switch c.attribute {
	case date:
		n, ok = parseDate(text, bound)
		expected = `"yyyy-mm-dd" or "dd/mm/yyyy"`
	case weekday:
		n, ok = parseWeekday(text)
		expected = "its English name, or 0 (Sunday) to 6"
	case clock:
		n, ok = parseTime(text, v.Kind == jsontext.Number, bound)
		expected = `"hh:mm"`
	}
	if !ok {
		r.fail(where, "invalid "+attributeNames[c.attribute]+" "+jsontext.Quote(v.Text)+"; expected "+expected)
	}
	return n
}

// numbers reads integers joined by one of the separators. It returns nil for any other text.
func numbers(text, separators string) (all []int) {
	for {
		n, rest := digits(text)
		switch {
		case rest == text:
			return nil
		case rest == "":
			return append(all, n)
		case strings.IndexByte(separators, rest[0]) < 0:
			return nil
		}
		all = append(all, n)
		separators = rest[:1]
		text = rest[1:]
	}
}

// parseDate returns a date as yyyymmdd. If the date is the bound of a range, day 31 is accepted in any month.
func parseDate(text string, bound bool) (int, bool) {
	var year, month, day int
	firstYear := 1000 // so that 26 is not taken for 2026
	if f := numbers(text, "-/."); len(f) == 3 && f[0] >= 1000 {
		year = f[0]
		month = f[1]
		day = f[2]
	} else if f := numbers(text, "/."); len(f) == 3 {
		day = f[0]
		month = f[1]
		year = f[2]
		if bound && len(numbers(text[max(len(text)-4, 0):], "")) == 1 { // 01/01/0001 is an open bound
			firstYear = 1
		}
	}
	if year < firstYear || year > 9999 || month < 1 || month > 12 {
		return 0, false
	}
	length := [...]int{31, 28, 31, 30, 31, 30, 31, 31, 30, 31, 30, 31}[month-1]
	if bound {
		length = 31
	} else if month == 2 && year%4 == 0 && (year%100 != 0 || year%400 == 0) {
		length++
	}
	return year*10_000 + month*100 + day, day >= 1 && day <= length
}

// parseWeekday reads a number, a name, or at least the first three letters of a name.
func parseWeekday(text string) (int, bool) {
	for i, name := range [...]string{"sunday", "monday", "tuesday", "wednesday", "thursday", "friday", "saturday"} {
		if len(text) >= 3 && strings.HasPrefix(name, text) {
			return i, true
		}
	}
	n, rest := digits(text)
	return n, text != "" && rest == "" && n < 7
}

// parseTime returns a time of day as hhmm. If the time is the bound of a range, 24:00 is accepted as the end of the
// day.
func parseTime(text string, isNumber, bound bool) (int, bool) {
	text, am := strings.CutSuffix(text, "am")
	text, pm := strings.CutSuffix(text, "pm")
	var hour, minute int
	switch f := numbers(trim(text), ":"); {
	case len(f) == 1 && (am || pm):
		hour = f[0]
	case len(f) == 1 && (isNumber || len(text) == 4):
		hour = f[0] / 100
		minute = f[0] % 100
	case len(f) == 2, len(f) == 3 && f[2] == 0:
		hour = f[0]
		minute = f[1]
	default:
		return 0, false
	}
	if am || pm {
		if hour < 1 || hour > 12 || am && pm {
			return 0, false
		}
		hour %= 12
		if pm {
			hour += 12
		}
	}
	return hour*100 + minute, hour < 24 && minute < 60 || bound && hour == 24 && minute == 0
}
