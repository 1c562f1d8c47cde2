package roomwire

import (
	"encoding/json"
	"reflect"
	"testing"
)

func FuzzEventsAreReadAsByUnmarshal(f *testing.F) {
	for _, seed := range []string{
		`{"type":"member","number":1798000000000000,"id":"runtime://d/a/rooms/b","address":"x","state":{"a":[1,"}"]}}`,
		`{"type":"member","number":2,"user":"\u00e9\ud800\n","state":null}`,
		`{"type":"member","number":3,"state":1,"readOnly":true}`,
		`{ "type" : "leave" , "number" : 4 , "reason" : "left" }`,
		`{"TYPE":"ready"}`, `{"t\u0079pe":"ready"}`, `{"id":null}`, `{"id":1}`, "{\"id\":\"\xff\"}",
		`{"number":01}`, `{"number":1.0}`, `{"number":-1}`, `{"number":18446744073709551616}`, `{"number":[1]}`,
		`{"type":"progress","reached":7,"settled":6}`, `{"type":"leave","number":4,"reason":"left"}`,
		`{"type":"member","number":5,"user":"é","state":"x","prekey":"AA"}`, `{"type":"member","id":"a\\","user":"\""}`,
		"{\"type\":\"member\",\"id\":\"0123\x1f56789\"}", "{\"type\":\"member\",\"id\":\"01234567\n\"}",
		"{\"type\":\"member\",\"id\":\"\xff\"}", `{"type":"member","id":"a}`, `{"type":"member","state":}`, `}`,
		`{"type":"leave","number":01}`, `{"type":"leave","number":}`, `{"type":"leave","number":18446744073709551616}`,
		`{"state":1,"state":2}`, `{"state":}`, `{"type":"ready"} `, `{"type":"ready"}x`, `{"type":"ready",}`, `null`, ``,
	} {
		f.Add([]byte(seed))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		want := new(Event)
		wantErr := json.Unmarshal(text, want)
		got := new(Event)
		err := readEvent(text, got)
		if (err == nil) != (wantErr == nil) || err == nil && !reflect.DeepEqual(got, want) {
			t.Errorf("%q gives %+v, %v; want %+v, %v", text, got, err, want, wantErr)
		}
	})
}
