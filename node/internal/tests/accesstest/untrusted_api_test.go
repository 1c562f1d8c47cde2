package accesstest

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// An apiDocument is the part of the OpenAPI document that lists the operations and their parameters.
type apiDocument struct {
	Paths      map[string]map[string]struct{ Parameters []apiParameter }
	Components struct{ Parameters map[string]apiParameter }
}

type apiParameter struct {
	Name, In string
	Ref      string `json:"$ref"`
}

var openAPI = sync.OnceValue(func() (d apiDocument) {
	must(0, json.Unmarshal(must(os.ReadFile("../../protocol/httpapi/openapi.json")), &d))
	return d
})

// tryAPI calls any documented operation with any of its options.
func (r *untrustedRun) tryAPI() {
	paths := openAPI().Paths
	route := pick(r.generator, slices.Sorted(maps.Keys(paths))...)
	method := pick(r.generator, slices.Sorted(maps.Keys(paths[route]))...)
	line, query := route[1:], url.Values{}
	for _, p := range paths[route][method].Parameters {
		if p.Ref != "" {
			p = openAPI().Components.Parameters[path.Base(p.Ref)]
		}
		switch {
		case p.In == "path":
			line = strings.Replace(line, "{"+p.Name+"}", url.PathEscape(r.argument(p.Name)), 1)
		case p.In == "query" && (p.Name == "timeout" || r.chance(30)):
			query.Set(p.Name, r.argument(p.Name))
		}
	}
	body := untrustedText
	if line == "batch" {
		t := r.place(queue, topic)
		body = string(must(json.Marshal(fields{"messages": []fields{
			{t.kind: r.argument("name"), "text": body, "replyTo": r.argument("replyTo")},
			{pick(r.generator, "room", "log"): r.argument("room"), "text": body},
			{"user": r.argument("user"), "text": body},
		}})))
	}
	line = strings.ToUpper(method) + " " + line + "?" + query.Encode()
	status, text := r.request(r.login(r.eve, nil).Token, line, body)
	r.logf("eve calls %s %s: %d", line, body, status)
	r.tally[fmt.Sprint("status ", status)]++
	r.see(text)
}

// argument returns a value for a parameter of the API. It panics for a new one, so that the model learns of it.
func (r *untrustedRun) argument(parameter string) string {
	switch parameter {
	case "name", "replyTo":
		return r.naming(testclient.Native, send, r.place(queue, topic)).text
	case "room":
		return r.dotted(r.place(inLog).name)
	case "address", "object":
		return r.prefix + "-ann"
	case "user":
		return r.prefix + pick(r.generator, "-ann", "-root")
	case "member":
		return r.backend.room.Self().ID
	case "id":
		return pick(r.generator, r.backend.entries...)
	case "match":
		return pick(r.generator, "#", r.prefix+".#")
	case "header":
		return "reply-to:" + r.uri(r.place(queue, topic))
	case "retain", "trim", "permanent":
		return pick(r.generator, "true", "false")
	case "ttl":
		return "3600000"
	case "wait", "delay":
		return "0"
	case "timeout", "limit", "last", "number", "priority":
		return "1"
	case "sort":
		return "name"
	case "after", "before":
		return ""
	case "group", "lastValue", "correlationId", "messageId", "type", "writer", "contains":
		return r.prefix
	}
	panic("the model has no value for the parameter " + parameter)
}
