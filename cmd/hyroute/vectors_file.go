package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/stompheader"
)

// A vector is a row of the conformance table: a name as it appears on the wire, and its expected resolution. Only the
// queues and topics that the row lists exist.
type vector struct {
	ID       string `json:"id"`
	Protocol string `json:"protocol"`
	Op       string `json:"op"`
	Input    string `json:"input"`
	Repeat   struct {
		Char  string `json:"char"`
		Count int    `json:"count"`
	} `json:"inputRepeat"`
	HintNote   string   `json:"hint"` // this field and the next two are notes for readers
	ConfigNote string   `json:"config"`
	Note       string   `json:"note"`
	Hint       string   `json:"hintType"`
	Dynamic    bool     `json:"dynamic"`
	Exists     []string `json:"exists"` // type:name or type:name::queue
	Deny       []string `json:"deny"`   // permissions that the user lacks
	Config     struct {
		Addresses *bool                              `json:"ac"`
		Queues    *bool                              `json:"acq"`
		Policy    map[string]string                  `json:"policy"`
		Lookup    map[string]string                  `json:"ltype"`
		Create    map[string]string                  `json:"ctype"`
		Auto      map[string][]string                `json:"auto"`
		Prefixes  map[string]map[string]vectorPrefix `json:"prefixes"` // by transport, then by prefix
		Settings  map[string]string                  `json:"settings"` // the type of an unqualified name
		Conflict  string                             `json:"conflict"`
		Separator string                             `json:"sep"`
		Any       string                             `json:"any"`
		Single    string                             `json:"single"`
	} `json:"cfg"`
	Expect struct {
		Address *struct {
			Host      string            `json:"host"`
			Name      string            `json:"name"`
			Type      string            `json:"type"`
			Queue     string            `json:"queue"`
			Group     string            `json:"group"`
			Temporary bool              `json:"temporary"`
			Params    map[string]string `json:"params"`
		} `json:"address"`
		Effect string `json:"effect"`
		Relay  bool   `json:"relay"`
		Error  string `json:"error"`
	} `json:"expect"`
}

// A vectorPrefix is the meaning of a name prefix. Its JSON form is [type, temporary].
type vectorPrefix struct{ anycast, temporary bool }

func (p *vectorPrefix) UnmarshalJSON(text []byte) error {
	var pair []any
	if json.Unmarshal(text, &pair) != nil || len(pair) < 1 || len(pair) > 2 {
		return errors.New(`cfg.prefixes: expected [type, temporary], such as ["anycast", 0]`)
	}
	routing := fmt.Sprint(pair[0])
	temporary := fmt.Sprint(append(pair, 0)[1])
	p.anycast = routing == "anycast"
	p.temporary = temporary == "1" || temporary == "true"
	return cmp.Or(
		checkChoice("cfg.prefixes", routing, "anycast", "multicast"),
		checkChoice("cfg.prefixes", temporary, "0", "1", "false", "true"),
	)
}

var (
	vectorTransports = []string{"stomp", "mqtt", "amqp", "jms", "openwire", "core", "native"}
	stompVersions    = map[string]stompheader.Version{"": stompheader.V12, "1.0": stompheader.V10, "1.1": stompheader.V11, "1.2": stompheader.V12}
)

// readVectors parses a test vector file. It refuses keys and values that it would not apply, because a row that is only
// partly applied could pass by accident.
func readVectors(text []byte) ([]vector, error) {
	var raw []json.RawMessage
	err := json.Unmarshal(text, &raw)
	if syntax, ok := errors.AsType[*json.SyntaxError](err); ok {
		return nil, fmt.Errorf("line %d: invalid JSON: %w", 1+bytes.Count(text[:syntax.Offset], []byte("\n")), err)
	}
	if err != nil || len(raw) == 0 {
		return nil, errors.New("expected a JSON array with at least one row")
	}
	rows := make([]vector, len(raw))
	for i := range rows {
		if err := rows[i].read(raw[i]); err != nil {
			return nil, fmt.Errorf("row %d (id %q): %w", i+1, rows[i].ID, err)
		}
	}
	return rows, nil
}

func (v *vector) read(text []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	err := decoder.Decode(v)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		return fmt.Errorf("%s cannot be a JSON %s", cmp.Or(mismatch.Field, "a row"), mismatch.Value)
	}
	if err != nil {
		return errors.New(strings.Replace(err.Error(), "json: unknown field", "unknown key", 1))
	}
	return v.validate()
}

// protocol splits "STOMP 1.1" into stomp and 1.1.
func (v *vector) protocol() (name, version string) {
	name, version, _ = strings.Cut(strings.ToLower(v.Protocol), " ")
	return name, version
}

func (v *vector) validate() error {
	name, version := v.protocol()
	switch e := v.Expect; {
	case name == "stomp" && stompVersions[version] == 0:
		return fmt.Errorf("protocol: expected STOMP 1.0, 1.1 or 1.2, got %q", v.Protocol)
	case (e.Address != nil) == (e.Error != "" || e.Relay), e.Error != "" && e.Relay:
		return errors.New("expect needs exactly one of address, error and relay")
	case v.Repeat.Count < 0 || v.Repeat.Count > 1<<24/max(1, len(v.Repeat.Char)):
		return errors.New("inputRepeat must give between 0 and 16 MiB of text")
	}
	c := &v.Config
	err := cmp.Or(
		checkChoice("protocol", name, vectorTransports...),
		checkChoice("op", v.Op, "send", "consume", "browse"),
		checkChoice("cfg.conflict", cmp.Or(c.Conflict, "error"), "error", "hint", "capability", "address"),
		checkTransportKeys("cfg.policy", c.Policy), checkTransportKeys("cfg.ltype", c.Lookup),
		checkTransportKeys("cfg.ctype", c.Create), checkTransportKeys("cfg.auto", c.Auto),
		checkTransportKeys("cfg.prefixes", c.Prefixes),
	)
	for _, right := range v.Deny {
		err = cmp.Or(err, checkChoice("deny", right, "send", "consume", "browse", "createAddress"))
	}
	for _, existing := range v.Exists {
		routing, _, _ := strings.Cut(existing, ":")
		err = cmp.Or(err, checkChoice("exists", routing, "anycast", "multicast"))
	}
	return err
}

// checkTransportKeys checks the keys of a per-transport setting, and applies those of core to native.
func checkTransportKeys[T any](key string, settings map[string]T) (err error) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		err = cmp.Or(err, checkChoice(key, name, vectorTransports...))
	}
	if setting, ok := settings["core"]; ok {
		settings["native"] = setting
	}
	return err
}

func checkChoice(key, value string, allowed ...string) error {
	if slices.Contains(allowed, value) {
		return nil
	}
	return fmt.Errorf("%s: expected one of %s; got %q", key, strings.Join(allowed, ", "), value)
}
