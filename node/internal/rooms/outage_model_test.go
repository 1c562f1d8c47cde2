package rooms_test

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/internal/testbed/tier"
)

// A counter is a member that counts aloud, and checks that each hole in the others' numbers follows a gap.
type counter struct {
	*member
	sent int

	mu      sync.Mutex
	last    map[string]int  // by sender
	covered map[string]bool // by sender: there has been no gap since its last message
	notices map[string]bool // what it got from the HTTP API and from visitors
	gapAt   time.Time
}

func (c *counter) listen() {
	for event := range c.Events(c.t.Context()) {
		c.mu.Lock()
		switch e := event.(type) {
		case *host.RoomGap:
			clear(c.covered)
			c.gapAt = time.Now()
		case *host.RoomMessage:
			sender := nameOf(e.Member)
			if sender == "" {
				c.notices[e.Text()] = true
				break
			}
			number := must(strconv.Atoi(string(e.Bytes())))
			if last := c.last[sender]; number <= last || number > last+1 && c.covered[sender] {
				c.t.Errorf("%s got %d of %s after %d", c.name, number, sender, last)
			}
			c.last[sender] = number
			c.covered[sender] = true
		}
		c.mu.Unlock()
	}
}

func (c *counter) count() {
	c.sent++
	c.say(c.sent)
}

// postBroadcast may fail, as when nobody confirms.
func (s *site) postBroadcast(text string) {
	client := http.Client{Transport: &http.Transport{DialContext: s.network.Dial, DisableKeepAlives: true}}
	url := "http://" + bubbleAddress + "/api/v1/rooms/" + roomName + "/broadcast?timeout=1000"
	must(client.Post(url, "text/plain", strings.NewReader(text))).Body.Close()
}

// visit leaves a message with the node.
func (s *site) visit(text string) {
	m := s.join("", 0, host.Options{})
	check(s.t, m.WaitComplete(s.ctx))
	m.say(text)
	m.client.Close()
}

// checkNotices requires that what one member has got, each other one has got too, or a gap since.
func checkNotices(t *testing.T, all []*counter, sentAt map[string]time.Time) {
	synctest.Wait()
	for _, witness := range all {
		for text := range witness.notices {
			for _, c := range all {
				if !c.notices[text] && c.gapAt.Before(sentAt[text]) {
					t.Errorf("%s lacks the notice %s, which %s has, and has had no gap", c.name, text, witness.name)
				}
			}
		}
	}
}

// TestOutagesLoseNothingSilently mixes restarts of the node with outages of members, around the grace period.
func TestOutagesLoseNothingSilently(t *testing.T) {
	tier.Integration(t)
	t.Parallel()
	for seed := range tier.EachSeed(10) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { testOutages(t, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func testOutages(t *testing.T, random *rand.Rand) {
	s := startBubbleSite(t, "api: true")
	notices := map[string]time.Time{}
	var all []*counter
	for _, name := range []string{"a", "b", "c"} {
		m := s.join(name, []int{0, 0, 16}[random.IntN(3)], host.Options{})
		c := &counter{member: m, last: map[string]int{}, covered: map[string]bool{}, notices: map[string]bool{}}
		all = append(all, c)
		go c.listen()
	}
	for range 14 {
		for _, c := range all {
			c.count()
		}
		text := fmt.Sprint(len(notices))
		notices[text] = time.Now()
		[]func(string){s.postBroadcast, s.visit, func(string) {}}[random.IntN(3)](text)
		time.Sleep(randomUpTo(random, defaultGrace*3/2))
		c := all[random.IntN(len(all))]
		switch {
		case random.IntN(4) == 0:
			how := random.IntN(2)
			t.Log(time.Now(), []string{"restart", "crash"}[how], "after notice", text)
			[]func(){s.stop, s.crash}[how]()
			s.start()
		case c.client.site.Load() == nil:
			t.Log(time.Now(), c.name, "returns")
			c.client.moveTo(s)
			c.client.NetworkChanged()
		default:
			t.Log(time.Now(), c.name, "goes offline")
			c.client.moveTo(nil)
		}
	}
	for _, c := range all {
		c.client.site.Store(s)
	}
	time.Sleep(time.Minute) // all have reconnected, and any recovery is over
	for _, c := range all {
		c.count()
	}
	time.Sleep(time.Second)
	checkNotices(t, all, notices)
	for _, c := range all {
		c.mu.Lock()
		for _, sender := range all {
			if sender != c && c.last[sender.name] != sender.sent {
				t.Errorf("%s lacks the last message of %s", c.name, sender.name)
			}
		}
		c.mu.Unlock()
	}
}
