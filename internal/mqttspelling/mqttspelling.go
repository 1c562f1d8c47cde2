// Package mqttspelling recognizes a topic that is written as in MQTT. Such a name is valid, but means another topic.
package mqttspelling

import (
	"fmt"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/runtime/address"
)

// Warning returns the warning for such a topic, and "" for any other destination.
func Warning(d address.Destination) string {
	if d.Routing != address.Multicast || d.Temporary || !strings.ContainsAny(d.Name, "/+") {
		return ""
	}
	if first, _, _ := strings.Cut(d.Name, "."); address.Hidden(first) && !strings.Contains(first, "/") {
		return "" // the node's own topics hold IDs, in which a slash is common
	}
	written := d.Name
	if !strings.Contains(written, "/") { // only the wildcard can be MQTT's
		words := address.DefaultSyntax.Split(written)
		if !slices.Contains(words, "+") {
			return ""
		}
		written = strings.Join(words, "/")
	}
	advice := "write . for /, and * for +"
	mqtt := address.Dialect{Syntax: address.DefaultSyntax, Levels: true}
	if meant, err := mqtt.Read(written); err == nil {
		advice = fmt.Sprintf("for that, write '%.200s'", meant.Name)
	}
	const text = "/ and + are ordinary characters by default, so %.200s is not the MQTT topic of that name; %s"
	return fmt.Sprintf(text, d, advice)
}
