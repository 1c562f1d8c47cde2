package stomp

import (
	"testing"

	"github.com/hyroute/hyroute/internal/stompheader"
)

func TestSelectorPriorityAndDelay(t *testing.T) {
	c := login(t, serve(t, &Server{}, ""), stompheader.V12)
	c.do("SEND", "later", "destination:q", "n:7", "AMQ_SCHEDULED_DELAY:3600000")
	c.do("SEND", "text", "destination:q", "n:7", "property-types:n=string")
	c.do("SEND", "untyped", "destination:q", "n:10")
	c.do("SEND", "urgent", "destination:q", "n:7", "property-types:n=int", "priority:9", "type:order")
	c.do("SUBSCRIBE", "", "destination:q", "id:0", "browser:true", "selector:JMSType = 'order'")
	c.receives("urgent")
	c.receives("")
	c.do("SUBSCRIBE", "", "destination:q", "id:1", "no-local:true")
	c.do("SUBSCRIBE", "", "destination:q", "id:2", "selector:n > 5")
	if f := c.receives("urgent"); f.Value("priority") != "9" || f.Value("property-types") != "n=int" {
		t.Errorf("headers: %v", f.Headers)
	}
	c.receives("untyped")
	c.do("SUBSCRIBE", "", "destination:/topic/t", "id:3", "selector:n = 1")
	c.do("SEND", "skipped", "destination:/topic/t")
	c.do("SEND", "due", "destination:/topic/t", "n:1", "x-delay:1")
	c.receives("due")
}

func TestInvalidProperties(t *testing.T) {
	at := serve(t, &Server{}, "")
	for _, header := range []string{"x-delay:soon", "property-types:n=byte", "property-types:n=x", "property-types:m=int"} {
		c := login(t, at, stompheader.V12)
		c.write("SEND\ndestination:q\nn:300\n" + header + "\n\n\x00")
		c.refused("MALFORMED")
	}
}

func TestIgnoredHeadersHaveNoEffect(t *testing.T) {
	c := login(t, serve(t, &Server{}, "transports: {stomp: {ignoreHeaders: [priority, x-delay, selector]}}"), stompheader.V12)
	c.do("SEND", "a", "destination:q", "x-delay:3600000")
	c.do("SEND", "b", "destination:q", "priority:9")
	c.do("SUBSCRIBE", "", "destination:q", "id:1", "selector:FALSE")
	c.receives("a")
	c.receives("b")
}
