package host

import (
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"strconv"
	"time"

	"github.com/hyroute/hyroute/runtime/message"
)

// sendRequest validates the properties and converts them to a request.
func (p *Properties) sendRequest() (*message.DestinationRequest, error) {
	switch {
	case p.TTL < 0:
		return nil, badOption("TTL must not be negative, got %v", p.TTL)
	case p.Delay < 0:
		return nil, badOption("Delay must not be negative, got %v", p.Delay)
	case p.Delay > 0 && p.TTL > 0 && p.TTL <= p.Delay:
		return nil, badOption("TTL counts from the send, so it must exceed Delay (%v), got %v", p.Delay, p.TTL)
	case p.Priority != nil && (*p.Priority < 0 || *p.Priority > 9):
		return nil, badOption("Priority must be 0 to 9, got %d", *p.Priority)
	}
	request := &message.DestinationRequest{
		Do: "send", TTL: int64(milliseconds(p.TTL)), Delay: int64(milliseconds(p.Delay)),
	}
	request.Properties = message.Properties{
		ReplyTo: p.ReplyTo, CorrelationID: p.CorrelationID, Group: p.Group, LastValue: p.LastValue, Retain: p.Retain,
		Extended: message.Extended{MessagePriority: p.Priority, MessageID: p.MessageID, MessageType: p.Type},
	}
	if !p.Timestamp.IsZero() {
		request.Timestamp = p.Timestamp.UnixMilli()
	}
	if err := p.writeHeaders(&request.Properties); err != nil {
		return nil, err
	}
	if request.Extended.Used() || request.Delay > 0 {
		request.Do = message.SendExtended
	}
	return request, nil
}

func (p *Properties) writeHeaders(out *message.Properties) error {
	for _, key := range slices.Sorted(maps.Keys(p.Values)) {
		text, kind := formatProperty(reflect.ValueOf(p.Values[key]))
		if kind == "" {
			return badOption("property %q must be a string, bool, float, or integer within int64, got %T", key,
				p.Values[key])
		}
		out.Headers = append(out.Headers, [2]string{key, text})
		out.Types = append(out.Types, kind)
	}
	for _, key := range slices.Sorted(maps.Keys(p.Headers)) {
		if _, typed := p.Values[key]; !typed {
			out.Headers = append(out.Headers, [2]string{key, p.Headers[key]})
		}
	}
	return nil
}

var propertyTypes = map[reflect.Kind]string{
	reflect.String: "string", reflect.Bool: "boolean", reflect.Float32: "float", reflect.Float64: "double",
	reflect.Int8: "byte", reflect.Int16: "short", reflect.Int32: "int", reflect.Int64: "long", reflect.Int: "long",
	reflect.Uint8: "short", reflect.Uint16: "int", reflect.Uint32: "long", reflect.Uint64: "long", reflect.Uint: "long",
}

// formatProperty returns a value's text and JMS type. kind is empty if no JMS type can hold the value.
func formatProperty(v reflect.Value) (text, kind string) {
	kind = propertyTypes[v.Kind()]
	switch {
	case kind == "string":
		return v.String(), kind
	case kind == "boolean":
		return fmt.Sprint(v.Bool()), kind
	case v.Kind() == reflect.Int && v.Int() == int64(int32(v.Int())): // Java cannot read a long as an int
		return fmt.Sprint(v.Int()), "int"
	case v.CanInt():
		return fmt.Sprint(v.Int()), kind
	case v.CanUint() && v.Uint() <= math.MaxInt64:
		return fmt.Sprint(v.Uint()), kind
	case v.CanFloat():
		return fmt.Sprint(v.Float()), kind
	}
	return "", ""
}

// parseProperty converts a property's text to the Go value for its JMS type. It ignores parse errors, because the node
// has validated the text.
func parseProperty(text, kind string) any {
	switch kind {
	case "boolean":
		return text == "true"
	case "float":
		f, _ := strconv.ParseFloat(text, 32)
		return float32(f)
	case "double":
		f, _ := strconv.ParseFloat(text, 64)
		return f
	}
	switch n, _ := strconv.ParseInt(text, 10, 64); kind {
	case "byte":
		return int8(n)
	case "short":
		return int16(n)
	case "int":
		return int(n)
	case "long":
		return n
	}
	return text
}

func newDelivered(head *message.DestinationDelivery, body []byte) *Delivered {
	d := &Delivered{From: head.From, User: head.User, Body: body, Redelivered: head.Redelivered, Properties: Properties{
		ContentType: head.ContentType, Headers: map[string]string{}, ReplyTo: head.ReplyTo,
		CorrelationID: head.CorrelationID,
		Group:         head.Group, LastValue: head.LastValue, Retain: head.Retain,
		MessageID: head.MessageID, Type: head.MessageType,
	}}
	d.Info = []byte(head.Info)
	d.text = head.Text
	if head.MessagePriority != nil {
		d.Priority = new(*head.MessagePriority) // the messages of a feed may share their head
	}
	if head.Timestamp != 0 {
		d.Timestamp = time.UnixMilli(head.Timestamp)
	}
	if len(head.Headers) > 0 {
		d.Values = map[string]any{}
	}
	for i, h := range slices.Backward(head.Headers) { // of repeated headers the first wins, as in STOMP
		d.Headers[h[0]] = h[1]
		d.Values[h[0]] = h[1]
		if i < len(head.Types) {
			d.Values[h[0]] = parseProperty(h[1], head.Types[i])
		}
	}
	return d
}
