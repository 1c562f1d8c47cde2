package feedwire

import (
	"bytes"
	"slices"
	"testing"
)

func TestAlteredPacketsDoNotOpen(t *testing.T) {
	cipher, err := NewCipher(bytes.Repeat([]byte{1}, KeySize))
	if err != nil {
		t.Fatal(err)
	}
	want := Header{Feed: MaxNumber, Origin: 5, Index: 300, Prompt: true}
	// Without space, and with so much that the records are encrypted in place.
	for _, space := range [][]byte{nil, make([]byte, 100)} {
		envelope := cipher.Seal(space, want, [][]byte{[]byte("one"), []byte("two")})
		header, records, err := cipher.Open(slices.Clone(envelope))
		if header != want || string(records) != "onetwo" || err != nil {
			t.Fatalf("got %+v, %q, %v", header, records, err)
		}
		for i := range envelope {
			altered := slices.Clone(envelope)
			altered[i] ^= 1
			_, _, alteredErr := cipher.Open(altered)
			_, _, cutErr := cipher.Open(slices.Clone(envelope[:i]))
			if alteredErr == nil || cutErr == nil {
				t.Errorf("byte %d: altered gives %v, and cut off gives %v", i, alteredErr, cutErr)
			}
		}
	}
}
