package main

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/internal/stompheader"
	"github.com/hyroute/hyroute/internal/terminal"
	"github.com/hyroute/hyroute/internal/textfile"
	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/runtime/address"
)

// playVectors resolves the name in each row of a test vector file, and prints whether the result is the expected one.
func playVectors(w io.Writer, file string) error {
	text, err := textfile.Read(file)
	if err != nil {
		return err
	}
	rows, err := readVectors(text)
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	failed := 0
	for i := range rows {
		want := rows[i].want()
		got := rows[i].play()
		if got == want {
			fmt.Fprintf(w, "pass %s\n", terminal.Line(rows[i].ID))
			continue
		}
		failed++
		fmt.Fprintf(w, "FAIL %s: %s %s %q gives\n     %s\nnot  %s\n", terminal.Line(rows[i].ID),
			terminal.Line(rows[i].Protocol), rows[i].Op, rows[i].Input, terminal.Line(got), terminal.Line(want))
	}
	fmt.Fprintf(w, "%d passed, %d failed\n", len(rows)-failed, failed)
	if failed > 0 {
		return errors.New("some vectors failed")
	}
	return nil
}

// want returns the expected result of a row, in the format that play returns.
func (v *vector) want() string {
	if v.Expect.Error != "" {
		return v.Expect.Error
	}
	if v.Expect.Relay {
		return string(destinations.Relay)
	}
	a := v.Expect.Address
	var parameters []string
	for _, key := range slices.Sorted(maps.Keys(a.Params)) {
		parameters = append(parameters, key+"="+a.Params[key])
	}
	return describeVector(a.Host, a.Type, a.Name, a.Queue, a.Group, strings.Join(parameters, "&"), a.Temporary,
		v.Expect.Effect)
}

func describeVector(host, routing, name, queue, group, parameters string, temporary bool, effect string) string {
	return fmt.Sprintf("host=%q type=%s name=%q queue=%q group=%q parameters=%q temporary=%t %s", host, routing, name,
		queue, group, parameters, temporary, effect)
}

func (v *vector) play() string {
	transport, version := v.protocol()
	if transport == "core" {
		transport = destinations.Native
	}
	name := v.Input + strings.Repeat(v.Repeat.Char, v.Repeat.Count)
	if transport == destinations.STOMP {
		var err error
		if name, err = stompheader.Unescape(stompVersions[version], name); err != nil {
			return errorKind(&address.DestinationError{Code: address.MalformedName, Detail: "bad-escape"})
		}
	}
	b := &broker.Memory{}
	resolver, err := destinations.New("node-a.example", v.config(transport), b)
	if err != nil {
		return err.Error()
	}
	for _, text := range v.Exists {
		if err := v.create(b, text); err != nil {
			return err.Error()
		}
	}
	r, err := resolver.Resolve(destinations.Request{
		Transport: transport, Name: name, Type: v.Hint, Use: destinations.Use(v.Op), Dynamic: v.Dynamic, User: v.user(),
	})
	switch {
	case err != nil:
		return errorKind(err)
	case r.Effect == destinations.Relay:
		return string(r.Effect)
	case v.Dynamic:
		r.Name = "<uuid>"
	}
	return describeVector(r.Host, r.Routing.String(), r.Name, r.Queue, r.Group, r.Parameters, r.Temporary,
		string(r.Effect))
}

func errorKind(err error) string {
	if refused, ok := errors.AsType[*address.DestinationError](err); ok {
		return refused.Kind()
	}
	return err.Error()
}

func (v *vector) create(b broker.Broker, text string) error {
	routing, name, _ := strings.Cut(text, ":")
	d := address.Destination{Routing: address.Multicast, Temporary: strings.HasPrefix(v.Input, "temp-")}
	if routing == address.Anycast.String() {
		d.Routing = address.Anycast
	}
	name, queue, named := strings.Cut(name, "::")
	d.Name = name
	if err := b.Create(broker.Address{Destination: d, Lasting: true}); err != nil || !named {
		return err
	}
	d.Queue = queue
	_, err := b.Queue(d)
	return err
}

// user returns a user with all permissions except those that the row denies, or nil if the row denies none.
func (v *vector) user() *destinations.User {
	if len(v.Deny) == 0 {
		return nil
	}
	may := func(right string) bool { return !slices.Contains(v.Deny, right) }
	return &destinations.User{Rights: []destinations.Right{{
		Pattern: cmp.Or(v.Config.Any, "#"),
		Send:    may("send"), Consume: may("consume"), Browse: may("browse"), CreateAddress: may("createAddress"),
	}}}
}

// config returns the default configuration, extended by three peers and the row's own settings.
func (v *vector) config(transport string) destinations.Config {
	t := destinations.Transport{
		LookupPolicy: v.Config.Policy[transport], LookupType: v.Config.Lookup[transport],
		AutoCreate: v.Config.Auto[transport],
		CreateType: v.Config.Create[transport], OnTypeConflict: v.Config.Conflict,
	}
	if v.Config.Conflict == "hint" {
		t.OnTypeConflict = "capability"
	}
	for text, is := range v.Config.Prefixes[transport] {
		list := map[vectorPrefix]*[]string{
			{anycast: true}: &t.AnycastPrefixes, {anycast: true, temporary: true}: &t.TempAnycastPrefixes,
			{}: &t.MulticastPrefixes, {temporary: true}: &t.TempMulticastPrefixes,
		}[is]
		*list = append(*list, text)
	}
	c := destinations.Config{
		Peers: map[string]destinations.Peer{"node-b.example": {}, "node-b.example:5672": {}, "[::1]:5672": {}},
		Names: destinations.Names{
			Separator: v.Config.Separator, SingleWord: v.Config.Single, AnyWords: v.Config.Any,
		},
		Transports: map[string]destinations.Transport{transport: t},
	}
	// In reverse sort order, a literal word comes before a wildcard in the same position.
	for _, match := range slices.Backward(slices.Sorted(maps.Keys(v.Config.Settings))) {
		c.Settings = append(c.Settings, destinations.Setting{Match: match, Type: v.Config.Settings[match]})
	}
	c.Settings = append(c.Settings, destinations.Setting{
		Match: cmp.Or(v.Config.Any, "#"), AutoCreateAddresses: v.Config.Addresses, AutoCreateQueues: v.Config.Queues,
	})
	return c
}
