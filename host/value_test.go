package host

import (
	"errors"
	"math"
	"math/big"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hyroute/hyroute/runtime/message"
)

func TestCBORArrivesIntact(t *testing.T) {
	type reading struct {
		Data  []byte         `json:"data"`
		Total *big.Int       `json:"total"`
		Names map[int]string `json:"names"`
		Limit float64        `json:"limit"`
	}
	n, ctx := startNode(t), testContext(t)
	a, echo := n.ready(t, Options{}), n.ready(t, Options{Listener: func(m *Message) { m.Reply(m.Raw()) }})
	want := reading{[]byte{0, 255}, new(big.Int).Lsh(big.NewInt(1), 70), map[int]string{1: "one"}, math.Inf(1)}
	reply, err := a.Request(ctx, echo.Address(), CBOR{Value: want})
	check(t, err)
	var got reading
	check(t, reply.Decode(&got))
	if !reply.IsCBOR() || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
}

func TestLargeNumbersKeepTheirDigitsAndType(t *testing.T) {
	want := map[string]any{
		"id": int64(1234567890123456789), "text": `" 100000000000000000000`, "safe": float64(maxSafeInteger),
		"list": []any{int64(-maxSafeInteger - 2), new(big.Int).Lsh(big.NewInt(1), 70), 1e20, -float64(1 << 60), 0.5},
	}
	form, body, err := encode(want)
	check(t, err)
	if got := (&Message{content: message.Content{Form: form, Body: body}}).Value(); !reflect.DeepEqual(got, want) {
		t.Errorf("%s has the value %#v", body, got)
	}
	var job map[string]any
	check(t, (&Delivered{Body: body}).Decode(&job))
	if !reflect.DeepEqual(job, want) {
		t.Errorf("%s is decoded as %#v", body, job)
	}
	if unmarshalExactly([]byte(strings.Repeat("1", maxDigits+1)), new(any)) == nil {
		t.Error("an integer beyond the limit was read")
	}
}

func TestValuesAreCapturedAtTheCall(t *testing.T) {
	r, ctx := startNode(t).ready(t, Options{}), testContext(t)
	buffer := []byte{1}
	resume := pauseLoop(r)
	for _, value := range []any{buffer, RawCBOR(buffer), []any{buffer}, CBOR{Value: buffer}} {
		r.Post(Draft{To: r.Address(), Value: value})
	}
	buffer[0] = 2
	resume()
	for _, want := range []string{"\x01", "1", `["AQ=="]`, `"AQ=="`} {
		if m, err := r.Receive(ctx); err != nil || m.Text() != want {
			t.Errorf("got %v, %v; want %q", m, err, want)
		}
	}
}

func TestUnsupportedValuesNameTheField(t *testing.T) {
	type object = map[string]any
	cyclic := object{}
	cyclic["self"] = cyclic
	for want, value := range map[string]any{
		"value.a[1].b has the unsupported type func()": object{"a": []any{0, object{"b": func() {}}}},
		"value.N needs host.CBOR":                      struct{ N float64 }{math.NaN()},
		"value.m has keys":                             object{"m": map[bool]int{true: 1}},
		"value.self.self":                              CBOR{Value: cyclic},
		"value[0] is not valid UTF-8":                  CBOR{Value: []string{"\xff"}},
		"wrap the whole value":                         object{"a": CBOR{Value: 1}},
		"value is an error":                            errors.New("lost"),
		"value[0] is an error":                         CBOR{Value: []error{errors.New("lost")}},
		"has no exported fields":                       &struct{ id int }{7},
		"EOF":                                          RawCBOR{0x82, 1},
	} {
		_, _, err := encode(value)
		wantError(t, err, UnsupportedPayload, want)
	}
}

type hiddenError struct{ text string }

func (e *hiddenError) Error() string { return e.text }

func TestNestedErrorsKeepTheirText(t *testing.T) {
	cause := errors.New("declined")
	list := []any{cause, nil, &struct{ Err error }{cause}, []byte{1}, time.Time{}}
	_, body, err := encode(map[string]any{"list": list})
	check(t, err)
	const sent = `{"name":"Error","message":"declined"}`
	if want := `{"list":[` + sent + `,null,{"Err":` + sent + `},"AQ==","0001-01-01T00:00:00Z"]}`; string(body) != want {
		t.Errorf("got %s, want %s", body, want)
	}
	if list[0] != cause || list[2].(*struct{ Err error }).Err != cause {
		t.Errorf("the caller's value has become %v", list)
	}
}

func TestAlteredFieldsAreSentWithOneWarning(t *testing.T) {
	type result struct {
		ID  int
		Err error
	}
	type concrete struct{ Err *hiddenError }
	r, ctx := startNode(t).ready(t, Options{}), testContext(t)
	for _, test := range []struct {
		value any
		want  string
	}{
		{result{1, errors.New("kept")}, `{"ID":1,"Err":{"name":"Error","message":"kept"}}`},
		{concrete{&hiddenError{"lost"}}, `{"Err":{}}`},
		{concrete{&hiddenError{"lost too"}}, `{"Err":{}}`},
		{[]string{"a\xff"}, `["a\ufffd"]`},
	} {
		r.Post(Draft{To: r.Address(), Value: test.value})
		m, err := r.Receive(ctx)
		// Go 1.26 escapes the replacement character, and 1.27 does not.
		if err != nil || strings.ReplaceAll(m.Text(), "\ufffd", `\ufffd`) != test.want {
			t.Fatalf("got %v, %v; want %s", m, err, test.want)
		}
	}
	wanted := []string{"value.Err is an error", "value[0] is not valid UTF-8"}
	for event := range r.Events(ctx) {
		if problem, ok := event.(Problem); ok {
			if !strings.Contains(problem.Text, wanted[0]) {
				t.Fatalf("got the warning %q, want %q", problem.Text, wanted[0])
			}
			if wanted = wanted[1:]; len(wanted) == 0 {
				return
			}
		}
	}
	t.Errorf("no warning of %q", wanted)
}

func TestEmptyObjectsAreNotMistakenForLoss(t *testing.T) {
	for _, value := range []any{
		struct{}{}, map[string]struct{}{"a": {}}, []any{"{}", "\ufffd", time.Now()}, &struct{ Lock sync.Mutex }{},
	} {
		_, _, err := encode(value)
		check(t, err)
	}
}

func TestFirstOfRepeatedHeadersWins(t *testing.T) {
	var head message.DestinationDelivery
	head.Headers = [][2]string{{"k", "first"}, {"k", "second"}}
	if got := newDelivered(&head, nil).Headers["k"]; got != "first" {
		t.Errorf("got %q", got)
	}
}
