package stubs

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/runtime/message"
)

func TestDialSkipsNodesThatAreDownOrPaused(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		up := newScripted(t, func(p *peer) {
			p.handshake(testDomain)
			p.drain()
		})
		paused := newScripted(t, (*peer).drain)
		dial := func(ctx context.Context, network, address string) (net.Conn, error) {
			if s := map[string]*scripted{"up:80": up, "paused:80": paused}[address]; s != nil {
				return s.dial(ctx, network, address)
			}
			return nil, errors.New("refused")
		}
		const list = "ws://down/ws,ws://paused/ws,ws://up/ws?a=1%2C2,ws://spare/ws"
		began := time.Now()
		s, err := Dial(t.Context(), list, dial)
		if err != nil || s.url != "ws://up/ws?a=1%2C2" || time.Since(began) != dialStagger {
			t.Fatalf("got %+v, %v after %v", s, err, time.Since(began))
		}
		s.Close()
		if urls := nextURLs(list, s); urls[0] != "ws://spare/ws" || urls[3] != s.url {
			t.Errorf("the next attempt uses %q", urls)
		}
		_, err = Dial(t.Context(), "ws://a/ws,ws://b/ws", dial)
		if err == nil || !strings.Contains(err.Error(), "ws://a/ws") || !strings.Contains(err.Error(), "ws://b/ws") {
			t.Errorf("the error should name both nodes: %v", err)
		}
	})
}

func TestOneUnsupportedNodeIsNotFinal(t *testing.T) {
	if err := combine([]error{ErrUnsupportedNode, errors.New("refused")}); errors.Is(err, ErrUnsupportedNode) {
		t.Errorf("%v is final", err)
	}
}

func TestSilentClusterNodeIsGivenUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, events := newScripted(t, func(p *peer) {
			p.say(0, message.Handshake, "mn:/session", "mn:/client",
				`{"nonce":"`+p.nonce+`","domain":"`+testDomain+`","protocol":2,"silence":2500}`)
			open, ok := p.read()
			if !ok {
				return // the spare
			}
			if !strings.Contains(string(open.Body), `"heartbeat":true`) {
				t.Errorf("the open is %s", open.Body)
			}
			p.say(open.ID, message.Response, "mn:/session", open.From, taken)
			for range 10 {
				time.Sleep(time.Second)
				p.say(0, message.Update, "mn:/session", "mn:/client", `{}`)
			}
			p.drain()
		}).stub()
		began := time.Now()
		n.Connect()
		status(t, events, Live)
		status(t, events, Disconnected)
		if got := time.Since(began); got != 12500*time.Millisecond+lastChance {
			t.Errorf("gave up after %v", got)
		}
	})
}
