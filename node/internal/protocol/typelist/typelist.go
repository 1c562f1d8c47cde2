package typelist

import (
	"fmt"
	"net/url"
	"strings"

	"github.com/hyroute/hyroute/node/broker"
)

// Apply gives the message's headers the listed types.
func Apply(m *broker.Message, list string) error {
	if list == "" {
		return nil
	}
	first := make(map[string]int, len(m.Headers))
	for i := len(m.Headers) - 1; i >= 0; i-- {
		first[m.Headers[i].Key] = i
	}
	for entry := range strings.SplitSeq(list, ",") {
		encoded, kind, _ := strings.Cut(strings.TrimSpace(entry), "=")
		name, err := url.PathUnescape(encoded)
		i, found := first[name]
		if err != nil || !found {
			return fmt.Errorf("expected NAME=TYPE, once for a header of this message, got %.80q", entry)
		}
		delete(first, name)
		if err := m.DeclareType(i, kind); err != nil {
			return err
		}
	}
	return nil
}

var escaper = strings.NewReplacer("%", "%25", ",", "%2C", "=", "%3D", " ", "%20")

// Of returns the type list for the message's headers that are not strings.
func Of(m *broker.Message) string {
	var entries []string
	for i, t := range m.Types {
		if t > broker.StringProperty {
			entries = append(entries, escaper.Replace(m.Headers[i].Key)+"="+t.String())
		}
	}
	return strings.Join(entries, ",")
}
