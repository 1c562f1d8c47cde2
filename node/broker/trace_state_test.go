package broker

import (
	"testing"

	"github.com/hyroute/hyroute/node/internal/storage/journal"
)

func TestATraceStateIsStoredApartFromTheHeaders(t *testing.T) {
	sent := &Message{Body: []byte("x"), TraceState: "k=v"}
	read := &Message{}
	d := journal.NewDecoder(Encoded{sent}.AppendTo(nil))
	Encoded{read}.Decode(d)
	if d.Err() != nil || read.TraceState != "k=v" || read.Headers != nil || read.size() != sent.size() {
		t.Errorf("got %+v and the error %v", read, d.Err())
	}
}
