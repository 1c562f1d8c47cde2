package sendbatch

import (
	"bytes"
	"reflect"
	"testing"
)

func TestPartsSurviveEncoding(t *testing.T) {
	want := []Part{{true, []byte("a")}, {true, []byte{}}, {false, bytes.Repeat([]byte{0xff}, 300)}}
	var body []byte
	for _, p := range want {
		body = Append(body, p)
	}
	if got, err := Parse(body); err != nil || !reflect.DeepEqual(got, want) {
		t.Error(got, err)
	}
	tooMany := make([]byte, MaxParts+1)
	for _, malformed := range [][]byte{body[:len(body)-1], {0x80}, bytes.Repeat([]byte{0xff}, 11), tooMany} {
		if _, err := Parse(malformed); err == nil {
			t.Errorf("%x was accepted", malformed)
		}
	}
}
