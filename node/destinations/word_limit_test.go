package destinations

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/hyroute/hyroute/node/broker"
	"github.com/hyroute/hyroute/runtime/address"
)

func TestNamesAndPatternsHaveALimitOnWords(t *testing.T) {
	r, err := New("localhost", Config{}, &broker.Memory{})
	if err != nil {
		t.Fatal(err)
	}
	resolve := func(transport string, use Use, format string) func(string) error {
		return func(name string) error {
			if use == Send {
				name = strings.ReplaceAll(name, "*", "a")
			}
			if transport == MQTT {
				name = strings.NewReplacer(".", "/", "*", "+").Replace(name)
			}
			_, err := r.Resolve(Request{Transport: transport, Name: fmt.Sprintf(format, name), Use: use})
			if _, typed := errors.AsType[*address.DestinationError](err); err != nil && !typed {
				t.Errorf("%s: the error is a %T", transport, err)
			}
			return err
		}
	}
	configure := func(format string) func(string) error {
		return func(pattern string) error {
			c, err := ReadConfig(strings.NewReader(fmt.Sprintf(format, pattern)))
			if err == nil {
				_, err = New("localhost", c, &broker.Memory{})
			}
			return err
		}
	}
	uses := map[string]func(pattern string) error{
		"a setting":  configure("addressSettings: [{match: '%s', maxMessages: 1}]"),
		"a room log": configure("roomLogs: [{match: '%s'}]"),
		"a right": func(pattern string) error {
			return (&User{Rights: []Right{{Pattern: pattern}}}).NormalizeRights(r.Syntax())
		},
		"a listing of queues": func(pattern string) error { _, err := r.Matcher(pattern); return err },
		"a listing of rooms":  func(pattern string) error { _, err := r.ReadPattern(pattern); return err },
		"a lookup":            func(pattern string) error { _, err := r.Read(Native, pattern); return err },
	}
	for _, transport := range []string{Native, STOMP, AMQP, MQTT} {
		format := "/topic/%s"
		if transport == MQTT {
			format = "%s"
		}
		uses[transport+" subscribes"] = resolve(transport, Consume, format)
		uses[transport+" sends"] = resolve(transport, Send, format)
	}
	for name, use := range uses {
		longest := "a" + strings.Repeat(".*", maxWords-1)
		if err := use(longest); err != nil {
			t.Errorf("%s at the limit: %v", name, err)
		}
		if err := use(longest + ".b"); !strings.Contains(fmt.Sprint(err), "at most 256 words") {
			t.Errorf("%s beyond the limit: %v", name, err)
		}
	}
	if err := uses["native sends"](strings.Repeat(`a\.`, 2*maxWords)); err != nil {
		t.Errorf("one word with escaped separators: %v", err)
	}
}

func TestLongerNamesThatTheBrokerHasStayWithinReach(t *testing.T) {
	b := &broker.Memory{}
	long := strings.Repeat("a.", 2*maxWords)
	r, err := New("localhost", Config{}, b)
	subscription, subscribeErr := b.Subscription(broker.ID{Name: "durable"}, broker.Settings{})
	queue := broker.Address{Destination: address.Destination{Routing: address.Anycast, Name: long + "q"}}
	if err := errors.Join(err, subscribeErr, b.Create(queue)); err != nil {
		t.Fatal(err)
	}
	subscription.Bind(broker.Binding{Filter: long + "#", Pattern: true})
	for name, exists := range map[string]bool{"/queue/%sq": true, "/topic/%s#": true, "/topic/%s*": false} {
		_, err := r.Resolve(Request{Transport: Native, Name: fmt.Sprintf(name, long), Use: Consume})
		if (err == nil) != exists {
			t.Errorf("%s: %v", name, err)
		}
	}
}
