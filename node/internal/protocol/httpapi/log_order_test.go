package httpapi_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/server"
)

func TestNumberedAppendsAndReadsWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := startInBubble(t, server.Config{})
		s.call("GET logs/a?wait=3000", "").is(200, `"items":[]`).after(3 * time.Second)
		s.call("POST logs/a?writer=w&number=2&timeout=2000", "two").is(409, "out-of-order", "next number is 1").
			after(2 * time.Second)

		results := make(chan result)
		go func() { results <- s.call("GET logs/a?wait=60000", "") }()
		go func() { results <- s.call("POST logs/a?writer=w&number=2&timeout=60000", "two") }()
		time.Sleep(40 * time.Second)
		s.call("POST logs/a?writer=w&number=1", "one").is(200)
		for range 2 {
			(<-results).is(200, `"id"`).after(40 * time.Second)
		}
		first := decode[struct{ ID string }](s.call("POST logs/a?writer=w&number=1", "one").is(200, `-1"`))
		s.call("POST logs/a?writer=w&number=2", "two").is(200, `-2"`)
		for _, number := range []string{"1", "2"} {
			s.call("POST logs/a?writer=w&number="+number, "another").is(422, "number-reused", "number "+number)
		}
		s.call("POST logs/a?writer=other&number=1", "three").is(200)
		items, _ := s.readLog("a", "", 10)
		text := ""
		for _, item := range items {
			text += item.Text
		}
		equal(t, text, "onetwothree")
		s.call("DELETE log-entries/a?id="+first.ID, "").is(200)
		s.call("POST logs/a?writer=w&number=1", "erased, so nothing differs").is(200)

		for _, query := range []string{"writer=w", "number=1", "writer=&number=1", "writer=w&number=0"} {
			s.call("POST logs/a?"+query, "x").is(400, "bad-option")
		}
		s.call("GET logs/a?last=1&wait=1", "").is(400, "last excludes")
	})
}
