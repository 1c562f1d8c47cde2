package correlation

import "testing"

func TestAnIDComesBackUnchanged(t *testing.T) {
	const codec Codec = "\x00"
	for id, want := range map[string]string{
		"": "", "order 7": "order 7", "ID:BINARY:41": "ID:BINARY:41", "ID:BINARY:x": "ID:BINARY:x",
		"\xff": "ID:BINARY:ff", "\x00\x01": "ID:BINARY:0001", "ID:BINARY:ff": "ID:BINARY:49443a42494e4152593a6666",
	} {
		if text := codec.Text(id); text != want || codec.Data(text) != id {
			t.Errorf("%q became %q, and then %q", id, text, codec.Data(text))
		}
	}
}
