package stomp

import (
	"cmp"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/node/internal/protocol/dedupheader"
)

// unsupported describes a header of ActiveMQ, Artemis or RabbitMQ that has no equivalent here.
type unsupported struct {
	advice  string
	neutral []string // values that request no special behaviour
	refused bool     // ignoring it would lose or misdeliver messages; other headers only cause a warning
}

func ignored(advice string, neutral ...string) unsupported {
	return unsupported{advice, neutral, false}
}
func refused(advice string, neutral ...string) unsupported { return unsupported{advice, neutral, true} }

const (
	delayOnce  = "a message can be delayed once, with x-delay on SEND"
	noStreams  = "streams are not available"
	queueLimit = "set maxMessages or maxBytes in addressSettings, or use queue:///NAME?ring-size=N"
	deadLetter = "set deadLetter and maxDeliveryAttempts in addressSettings"
	failover   = "create the queue as queue:///NAME?exclusive=true"
	queueName  = "name a topic's queue as /topic/NAME::QUEUE"
)

// queueHeaders apply to both SEND and SUBSCRIBE, either of which declares a queue in RabbitMQ.
var queueHeaders = map[string]unsupported{
	"x-message-ttl":             refused("set expiration on each message"),
	"x-dead-letter-exchange":    refused(deadLetter),
	"x-dead-letter-routing-key": refused(deadLetter),
	"x-single-active-consumer":  refused(failover, "false"),

	"x-expires":          ignored("an unused queue is deleted once it is empty"),
	"x-max-length":       ignored(queueLimit),
	"x-max-length-bytes": ignored(queueLimit),
	"x-overflow":         ignored(queueLimit, "reject-publish"),
	"x-delivery-limit":   ignored(deadLetter),
	"x-consumer-timeout": ignored("acknowledgements have no timeout"),
	"x-queue-type": ignored("all queues are stored unless the node has --memory, and replicated in a cluster",
		"classic"),
	"x-max-age":      ignored(noStreams),
	"transformation": ignored("bodies are never converted", "jms-byte"),
}

var sendHeaders = map[string]unsupported{
	"AMQ_SCHEDULED_REPEAT": refused(delayOnce, "0"),
	"AMQ_SCHEDULED_CRON":   refused(delayOnce, "0"),
	"AMQ_SCHEDULER_ACTION": refused(delayOnce, "0"),
	"_AMQ_ROUTING_TYPE":    refused("use destination-type"),
	"ActiveMQ.Retain":      refused("STOMP cannot retain messages", "false"),

	"amq-msg-type":         ignored("it must be text or bytes", "text", "bytes"),
	"AMQ_SCHEDULED_PERIOD": ignored(delayOnce, "0"),
	"x-queue-name":         ignored(queueName),
	"auto-delete":          ignored("use a /temp-queue/ destination", "false"),
	"exclusive":            ignored("set it on SUBSCRIBE", "false"),
}

var subscribeHeaders = map[string]unsupported{
	"activemq.exclusive":   refused(failover, "false"),
	"activemq.retroactive": refused("use a durable subscription", "false"),
	"x-queue-name":         refused(queueName),
	"x-stream-offset":      refused(noStreams),
	"x-stream-filter":      refused(noStreams),

	"consumer-window-size":                ignored("use prefetch-count", "0", "-1"),
	"activemq.maximumPendingMessageLimit": ignored(queueLimit, "0"),
}

// findUnsupported reports whether a header of SEND or SUBSCRIBE is unsupported, and returns the rule for it.
func findUnsupported(command string, h Header) (rule unsupported, found bool) {
	value := strings.TrimSpace(h.Value)
	switch h.Key {
	case "destination", "content-length", "content-type", "receipt":
		return rule, false
	case "expiration": // 0 is "now" in RabbitMQ, while expires:0 is "never" in ActiveMQ
		return ignored("0 means never; give at least 1 for a message to expire"), value == "0"
	case "x-max-priority": // every queue has ten priorities, and RabbitMQ's customary 10 is near enough
		n, err := strconv.Atoi(value)
		return ignored("priorities run from 0 to 9"), err != nil || n > 10
	case "JMSPriority", "consumer-priority", "activemq.priority", "x-priority":
		_, err := strconv.Atoi(value)
		return ignored("it must be a whole number"), err != nil && value != ""
	case "persistent", "auto-delete":
		if _, err := strconv.ParseBool(strings.ToLower(value)); err != nil && value != "" {
			return ignored("it must be true or false"), true
		}
	case "JMSXGroupSeq", "_AMQ_GROUP_SEQUENCE": // only a negative number has an effect
		return ignored("a message group cannot be closed"), strings.HasPrefix(value, "-")
	case "x-queue-type":
		if strings.EqualFold(value, "stream") { // each consumer expects every message
			return refused(noStreams), true
		}
	}
	if command == "SEND" && dedupheader.Is(h.Key) {
		return refused(dedupheader.Advice), value != ""
	}
	rule, found = queueHeaders[h.Key]
	if found {
		value = cmp.Or(value, `""`) // an empty exchange name is RabbitMQ's default exchange
	} else if command == "SEND" {
		rule, found = sendHeaders[h.Key]
	} else {
		rule, found = subscribeHeaders[h.Key]
		if !found && strings.HasPrefix(h.Key, "x-stream-") {
			return ignored(noStreams), true
		}
	}
	return rule, found && value != "" && !slices.Contains(rule.neutral, strings.ToLower(value))
}

// checkHeaders refuses a SEND or SUBSCRIBE that asks for unsupported delivery semantics. An unsupported header that
// only tunes delivery causes a warning.
func (s *Server) checkHeaders(f *Frame) error {
	for _, h := range f.Headers {
		switch rule, found := findUnsupported(f.Command, h); {
		case !found, f.Value(h.Key) != h.Value, s.Resolver.IgnoresHeader(h.Key):
		case rule.refused:
			return faultf("UNSUPPORTED("+h.Key+")", "the %s header is not supported: %s. "+
				"To accept it without effect, list it in transports.stomp.ignoreHeaders", h.Key, rule.advice)
		default:
			s.ignoreHeader(h.Key, rule.advice)
		}
	}
	return nil
}

// ignoreHeader logs once that a header has no effect, unless the header is listed in ignoreHeaders.
func (s *Server) ignoreHeader(key, advice string) {
	if s.Logger == nil || s.Resolver.IgnoresHeader(key) {
		return
	}
	if strings.HasPrefix(key, "x-stream-") { // clients must not be able to grow the set
		key = "x-stream-*"
	}
	if s.ignored.Load() == nil {
		s.ignored.CompareAndSwap(nil, new(sync.Map))
	}
	_, again := s.ignored.Load().LoadOrStore(key, true)
	if !again {
		s.Logger.Warn("a STOMP header has no effect", "header", key, "hint", advice)
	}
}

// checkDestination refuses other brokers' routing syntax, which would be read as the name of one unused queue.
func checkDestination(name string) error {
	for _, part := range strings.Split(name, ",")[1:] {
		for _, prefix := range []string{"/queue/", "/topic/", "queue://", "topic://"} {
			if strings.HasPrefix(strings.TrimSpace(part), prefix) {
				return faultf("UNSUPPORTED(composite)", "a frame names one destination; send one frame for each")
			}
		}
	}
	return nil
}

// options reads headers that brokers spell differently. It keeps the first error.
type options struct {
	frame *Frame
	err   error
}

func (o *options) first(keys []string) (key, value string) {
	for _, key := range keys {
		if value := strings.TrimSpace(o.frame.Value(key)); value != "" {
			return key, value
		}
	}
	return "", ""
}

func (o *options) flag(fallback bool, keys ...string) bool {
	key, value := o.first(keys)
	if key == "" {
		return fallback
	}
	set, err := strconv.ParseBool(strings.ToLower(value))
	if err != nil {
		o.err = cmp.Or(o.err, faultf("MALFORMED", "%s must be true or false, got %.40q", key, value))
		return fallback
	}
	return set
}

func (o *options) number(fallback int, keys ...string) int {
	key, value := o.first(keys)
	if key == "" {
		return fallback
	}
	n, err := strconv.Atoi(value)
	if err != nil {
		o.err = cmp.Or(o.err, faultf("MALFORMED", "%s must be a whole number, got %.40q", key, value))
		return fallback
	}
	return n
}

// lenient returns a copy of o whose errors are discarded. It is for headers that only tune delivery.
func (o *options) lenient() *options { return &options{frame: o.frame} }

// durableName returns the name of a durable subscription, or "" for an ordinary one. impliedBy names the header that
// requested durability if that header is ambiguous, because clients also send it for other reasons.
func (o *options) durableName() (name, impliedBy string) {
	// The last spelling is a typo that ActiveMQ still accepts.
	key, _ := o.first([]string{
		"durable-subscription-name", "durable-subscriber-name", "activemq.subscriptionName", "activemq.subcriptionName",
	})
	id := cmp.Or(o.frame.Value("id"), o.frame.Value("destination"))
	lenient := o.lenient()
	switch {
	case key != "":
		return o.frame.Value(key), ""
	case lenient.flag(false, "auto-delete"):
		return "", ""
	case o.flag(false, "durable"):
		return id, ""
	case lenient.flag(false, "durable", "persistent"):
		return id, "persistent"
	case o.frame.Command == "SUBSCRIBE" && !lenient.flag(true, "auto-delete"):
		return id, "auto-delete"
	}
	return "", ""
}
