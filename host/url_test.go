package host

import "testing"

func TestURLLists(t *testing.T) {
	for given, want := range map[string]string{
		"a:1,b:2, :3":                    "ws://a:1/ws,ws://b:2/ws,ws://localhost:3/ws",
		"wss://a/x?k=1%2C2, https://b/x": "wss://a/x?k=1%2C2,wss://b/x",
		"ws://user:p%2Cq@a":              "ws://user:p%2Cq@a/ws",
		"ws://a/ws,b:2":                  "",
		"ws://a/x?k=1,2":                 "",
		"ws://a/x,y/ws":                  "",
		"ws://user:p,q@a":                "",
		"a:1,":                           "",
		"ws://a:1,ftp://b":               "",
	} {
		if _, got, err := readURLs(given); got != want || (err != nil) != (want == "") {
			t.Errorf("%q gives %q, %v; want %q", given, got, err, want)
		}
	}
}
