package node

import (
	"testing"
	"time"
)

func TestHandlesOfDepartedSendersAreReused(t *testing.T) {
	var handles senderHandles
	returned, reconnecting := &route{}, &route{}
	returned.leftAt.Store(1)
	returned.client.Store(&client{})
	reconnecting.leftAt.Store(time.Now().Add(time.Hour).Unix())
	handles.define(returned)
	handles.define(reconnecting)
	for range 1000 {
		visitor := &route{}
		if handle := handles.define(visitor); handle <= 2 || handle > minReusedHandles {
			t.Fatalf("a visitor got handle %d", handle)
		}
		visitor.leftAt.Store(1)
	}
}
