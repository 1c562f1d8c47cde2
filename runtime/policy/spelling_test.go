package policy

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// denying returns a policy file, as Notepad saves it, that denies what "attribute operator params" matches.
func denying(condition string) string {
	f := strings.SplitN(condition, " ", 3)
	return fmt.Sprintf("\ufeff"+`{"message": {"rules": [{"decision": "No", "priority": "1",`+"\r\n"+
		`"condition": {"attribute": %q, "operator": %q,`+"\r\n"+`"params": %s}}]}}`, f[0], f[1], f[2])
}

func TestSpellings(t *testing.T) {
	thursday := time.Date(2026, 12, 24, 22, 30, 0, 0, time.UTC)
	for condition, want := range map[string]Decision{
		`Weekday EQUALS "Thursday"`:           No,
		`weekday in ["MON", " Thu "]`:         No,
		`weekday between ["Fri", "Tues"]`:     Open,
		`date equals "2026-12-24"`:            No,
		`date equals "24.12.2026"`:            No,
		`date equals "2028-02-29"`:            Open,
		`date greaterthan "31/11/2026"`:       No,
		`time equals "10:30 PM"`:              No,
		`time equals "10:30am"`:               Open,
		`time equals "22:30:00"`:              No,
		`time between ["12am", "12pm"]`:       Open,
		`time between ["0900", "24:00"]`:      No,
		`domain equals " a.example "`:         No,
		`domain like "*.Example"`:             No,
		`domain in ["b.example", "*"]`:        No,
		`source like "Hyperty://*.Example/*"`: No,
		`source like "hyperty://A.example*"`:  No,
		`source like "hyperty://*/Ann"`:       Open,
	} {
		facts := &Facts{From: ann, To: bob, Local: uint64(thursday.UnixMilli())}
		if got := read(t, denying(condition)).Decide(Message, facts); got != want {
			t.Errorf("%s: decision %d, want %d", condition, got, want)
		}
	}
}

func TestAPatternMatchesAnAddressThatIsSpelledAlike(t *testing.T) {
	for pattern, from := range map[string]string{
		"user://Bob@Example.org/*":  "user://Bob@Example.org/x",
		"hyperty-runtime://d/*":     "hyperty-runtime://d/abc",
		"hyperty://*.example/Ann/":  "hyperty://a.example/Ann/",
		"Hyperty://*@Example.org/x": "hyperty://Bob@example.org/x",
	} {
		facts := &Facts{From: address.MustParse(from), To: bob}
		if got := read(t, denying(`source like "`+pattern+`"`)).Decide(Message, facts); got != No {
			t.Errorf("%s does not match %s", pattern, from)
		}
	}
}

func TestMistakesNameCauseAndLine(t *testing.T) {
	for text, want := range map[string]string{
		denying(`date equals "24/12/26"`):    `"24/12/26"; expected "yyyy-mm-dd" or "dd/mm/yyyy" (line 3, column 11)`,
		denying(`date equals "12/24/2026"`):  "invalid date",
		denying(`date equals "01-02-2026"`):  "invalid date",
		denying(`date equals "2026-02-29"`):  "invalid date",
		denying(`time equals "9"`):           "invalid time",
		denying(`time equals "24:00"`):       "invalid time",
		denying(`time equals "13:00 pm"`):    "invalid time",
		denying(`time equals "22:30:15"`):    "invalid time",
		denying(`weekday equals "T"`):        "invalid weekday",
		denying(`domain equals "*.example"`): "needs the operator like",
		denying(`domain in ["a",]`):          "trailing comma (line 3, column 16)",
		denying(`domain equals 'a'`):         "double quotes",
		"{\n// rules\n}":                     "comments (line 2, column 1)",
		"{}\n{}":                             "after the value (line 2, column 1)",
		"\xff\xfe{\x00}\x00":                 "save it as UTF-8",
	} {
		if _, err := Read([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", text, err, want)
		}
	}
}
