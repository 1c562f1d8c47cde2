package destinations

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/hyroute/hyroute/runtime/address"
)

// Webhook posts the messages of a queue or topic to a URL (docs/backends.md).
type Webhook struct {
	Name        string        `yaml:"name"` // identifies its subscription, and labels its metrics
	From        string        `yaml:"from"` // queue:///NAME, or topic:///NAME with or without wildcards
	URL         string        `yaml:"url"`
	Secret      string        `yaml:"secret"`      // whsec_ and base64; during a rotation several, separated by spaces
	SecretFile  string        `yaml:"secretFile"`  // file with the content of Secret; read again at each reload
	Concurrency int           `yaml:"concurrency"` // requests in flight; default 16
	Timeout     time.Duration `yaml:"timeout"`     // of one request; default 15 s
}

// WebhookSource parses a Webhook's From. It refuses a source from which the webhook would never receive messages.
func (r *Resolver) WebhookSource(text string) (address.Reading, error) {
	rules := r.rules.Load()
	from, err := r.Read(Native, text)
	if err == nil {
		err = readTailWildcard(&from, rules.syntax)
	}
	switch {
	case err != nil:
		err = fmt.Errorf("is not a queue or topic: %w", err)
	case from.Routing == address.Unrouted:
		err = errors.New("needs queue:/// or topic:/// in front")
	case from.Host != "":
		err = errors.New("belongs to another node; a local name has three slashes")
	case from.Temporary, from.Queue != "":
		err = errors.New("is temporary or a named queue; give an ordinary queue or topic")
	case from.Parameters != "":
		err = errors.New("has parameters; put those in addresses")
	case from.Pattern && from.Routing == address.Anycast:
		err = errors.New("has a wildcard, which only topics can have")
	case from.Routing == address.Multicast && strings.ContainsAny(from.Name, "*#+>"):
		err = checkSourcePattern(text, from.Name, rules.syntax)
	}
	if err == nil && reserved(from.Name, rules.syntax) && !rules.publishes(from) {
		err = fmt.Errorf("matches none of the events that events.publish turns on; %s", rules.adviseOnEvents())
	}
	if err != nil {
		return address.Reading{}, fmt.Errorf("%.200q %w", text, err)
	}
	return address.Reading{Destination: from.Destination, Pattern: from.Pattern}, nil
}

// checkSourcePattern refuses the wildcards of other protocols. A source is a URI, so its literal slash is %2F.
func checkSourcePattern(text, name string, s address.Syntax) error {
	if strings.Contains(strings.ToUpper(text), "%2F") {
		name = strings.ReplaceAll(name, "/", `\/`)
	}
	if _, err := readPattern(name, s); err != nil {
		return errors.New("is not a valid pattern: " + strings.ReplaceAll(err.Error(), `\/`, "%2F"))
	}
	return nil
}

// publishes reports whether a reserved topic or pattern matches one that the configuration creates.
func (rules *rules) publishes(from address.Reading) bool {
	for d := range rules.addresses {
		if d.Routing == from.Routing && rules.syntax.Match(from.Name, d.Name) {
			return true
		}
	}
	return false
}

// adviseOnEvents names the topics of the events that are on, or says how to turn some on.
func (rules *rules) adviseOnEvents() string {
	var topics []string
	for d := range rules.addresses {
		if isEventTopic(d.Name, rules.syntax) {
			topics = append(topics, d.String())
		}
	}
	if len(topics) == 0 {
		return "add events: {publish: [users, rooms, members, logs]}"
	}
	slices.Sort(topics)
	return "those are " + strings.Join(topics, ", ")
}

// OnlyNodeSends reports whether a destination is a topic to which no client can send, and no dead letter can go.
func (r *Resolver) OnlyNodeSends(d address.Destination) bool {
	return d == Topic(d.Name) && reserved(d.Name, r.Syntax())
}
