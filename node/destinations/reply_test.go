package destinations

import (
	"testing"

	"github.com/hyroute/hyroute/node/broker"
)

func TestAPeerThatOnlySendsMayNameItsOwnReplyAddress(t *testing.T) {
	r, err := New("a.example", Config{Auth: Auth{Anonymous: new(false)}}, &broker.Memory{})
	if err != nil {
		t.Fatal(err)
	}
	const name = "queue://b.example/answers"
	for _, fromToken := range []bool{false, true} {
		got, err := r.ReplyTo(Request{Transport: Native, Name: name, User: &User{Name: "b", FromToken: fromToken}})
		if (got == name) == fromToken {
			t.Errorf("with FromToken %t: got %q and %v", fromToken, got, err)
		}
	}
}
