package auth

import (
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hyroute/hyroute/node/destinations"
)

// Whatever the sizes, no more passes than the rate, one burst and one message allow. A small message of a client that
// has paused for two seconds always passes, however much it owes for large ones.
func TestALargeMessageDelaysOnlyLargeOnes(t *testing.T) {
	const rate, largest = 1000, 100_000
	for seed := range uint64(50) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			limits := destinations.Limits{PerUser: destinations.Quota{BytesPerSecond: rate}}
			login := must(New(rulesFor(destinations.JWT{Secret: secret}, limits), Options{}).Login(signedBy([]byte(secret))))
			began, passed := time.Now(), 0
			for range 500 {
				pause := time.Duration(random.IntN(3000)) * time.Millisecond
				time.Sleep(pause)
				size := 1 + random.IntN([]int{10, rate, largest}[random.IntN(3)])
				if login.Allow(size) == nil {
					passed += size
				} else if size <= rate && pause >= 2*time.Second {
					t.Fatalf("seed %d: %d bytes were refused after %v", seed, size, pause)
				}
				if most := int(time.Since(began).Seconds()*rate) + 2*rate + largest; passed > most {
					t.Fatalf("seed %d: %d bytes have passed, and %d may", seed, passed, most)
				}
			}
		})
	}
}

func TestSendersOfOneUserTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		limits := destinations.Limits{PerUser: destinations.Quota{MessagesPerSecond: 1}}
		login := must(New(rulesFor(destinations.JWT{Secret: secret}, limits), Options{}).Login(signedBy([]byte(secret))))
		for turn := range time.Duration(3) {
			if delay := must(login.Reserve(1, 0, time.Minute)); delay != turn*time.Second {
				t.Errorf("message %d waits %v", turn, delay)
			}
		}
		if _, err := login.Reserve(1, 0, 2*time.Second); err == nil {
			t.Error("a message waits past its deadline")
		}
		login.Refund(1, 0)
		if delay := must(login.Reserve(1, 0, time.Minute)); delay != 2*time.Second {
			t.Errorf("after a refund, a message waits %v", delay)
		}
	})
}

func TestOwnLimitsReplaceTheNodes(t *testing.T) {
	for _, row := range []struct {
		own, name string
		burst     int
	}{
		{"", "limits.perConnection.messagesPerSecond", 2},
		{"users: [{name: ann, keys: [rfvkpp36xteyyalqn6cyrytg2yq5jqmk], limits: {messagesPerSecond: 9}}]", "user.limits", 9},
		{"  grants: [{limits: {messagesPerSecond: 1}}]", "user.limits.messagesPerSecond", 1},
		{"  grants: [{limits: {messagesPerSecond: 7}}, {limits: {messagesPerSecond: 5}}]", "user.limits", 7},
		{"  grants: [{when: {role: backend}, limits: {messagesPerSecond: 7}}]", "limits.perConnection", 2},
		{"  grants: [{limits: {bytesPerSecond: 1MiB}}]", "limits.perConnection", 2},
	} {
		synctest.Test(t, func(t *testing.T) {
			config := must(destinations.ReadConfig(strings.NewReader(
				"limits: {perConnection: {messagesPerSecond: 2}, perUser: {messagesPerSecond: 3}}\n" +
					"auth:\n  jwt: {secret: " + secret + "}\n" + row.own)))
			token := must(Token{User: "ann", Expires: time.Now().Add(time.Hour)}.Sign([]byte(secret)))
			login := must(New(must(NewRules("localhost", config)), Options{}).Login(Credentials{Password: token}))
			for n := range row.burst {
				if err := login.Allow(1); err != nil {
					t.Fatalf("%s: message %d: %v", row.own, n, err)
				}
			}
			if err := login.Allow(1); err == nil || !strings.Contains(err.Error(), row.name) {
				t.Errorf("%s: got %v, want %s", row.own, err, row.name)
			}
		})
	}
}
