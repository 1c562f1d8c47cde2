package federation_test

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/hyroute/hyroute/internal/testbed"
	"github.com/hyroute/hyroute/node/broker"
)

func TestABrowserFollowsItsCreditAndConsumesNothing(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		p.fill(0, 1, 2)
		c := must(p.tryConsume(farQueue, broker.ConsumerOptions{Browse: true}))
		pass(time.Second)
		c.expect()
		c.Grant(2)
		pass(time.Second)
		got := c.expect(0, 1)
		got[0].Accept()
		testbed.Check(t, broker.CommitWait(p.near, accepting(got[1])))
		c.Grant(2)
		pass(time.Second)
		c.expect(2)

		p.fill(3, 4, 5)
		c.Grant(1) // after the last page, only this asks for more
		pass(time.Second)
		c.expect(3, 4)
		p.expectWaiting("q", span(0, 6)...)

		p.disconnect()
		c.Grant(1)
		if unused := c.Drain(); unused != 1 || !errors.Is(c.endedBy(), broker.ErrAway) {
			t.Errorf("without the peer, a credit of %d is left and the browser has ended with %v", unused, c.endedBy())
		}
	})
}

func TestPagesHaveTheMessagesThatMatch(t *testing.T) {
	withPair(t, "", func(t *testing.T, p *pair) {
		for n := range 10 {
			m := numbered(localQueue, n)
			m.Headers = []broker.Header{{Key: "rest", Value: strconv.Itoa(n % 2)}}
			testbed.Check(t, p.farBroker().Send(localQueue, m))
		}
		var pages [][]int
		odd := must(broker.ParseSelector("rest = '1'"))
		testbed.Check(t, must(p.near.Queue(farQueue)).BrowsePages(odd, 2, func(page []*broker.Message) error {
			pages = append(pages, numbersOf(page))
			return nil
		}))
		if !slices.EqualFunc(pages, [][]int{{1, 3}, {5, 7}, {9}}, slices.Equal) {
			t.Errorf("got the pages %v", pages)
		}
	})
}
