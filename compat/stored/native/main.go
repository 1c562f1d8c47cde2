// Command native leaves two stores with work pending both ways: one as after a crash, and one closed. The recorder
// builds it with each release, so it uses only the API of the first.
//
// Usage: native NODE_URL FOLDER. Its input must end when the node is down.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/hyroute/hyroute/host"
)

const deadline = 10 * time.Minute

var ctx = context.Background()

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

// An end does not listen at its own address, so what is sent there stays pending.
type end struct {
	*host.Runtime
	side   string
	inHand chan struct{} // closed when the listener of side has a message that it never finishes
}

func connect(url, store string) *end {
	r, err := host.Connect(ctx, url, host.Options{Store: store, NoDirect: true})
	check(err)
	check(r.Registered(ctx))
	e := &end{Runtime: r, side: r.URL() + "/side", inHand: make(chan struct{})}
	_, err = r.Register(e.side, func(m *host.Message) {
		if m.Text() == "in hand" {
			close(e.inHand)
			<-r.Done()
		}
	})
	check(err)
	return e
}

func (e *end) post(to, text string) {
	<-e.Post(host.Draft{To: to, Value: text, Deadline: deadline}).Stored()
}

// flush returns when all earlier steps are stored, because a step's effects follow its write.
func (e *end) flush() { _ = e.Send(ctx, e.URL()+"/nobody", "") }

// await starts a call that blocks, and gives it time to post. No event shows that, so the fixture's test checks it.
func (e *end) await(call func()) {
	go call()
	time.Sleep(time.Second)
	e.flush()
}

// watchNode returns a channel that is closed when the end has lost its node.
func (e *end) watchNode() <-chan struct{} {
	lost, events := make(chan struct{}), e.Events(ctx)
	go func() {
		defer close(lost)
		for event := range events {
			if change, ok := event.(host.NodeChanged); ok && change.Status == "disconnected" {
				return
			}
		}
	}()
	return lost
}

func (e *end) leaveMessages(peer *end) {
	for n := range 20 {
		text := fmt.Sprint(n)
		if n == 5 {
			text += strings.Repeat(".", 150_000)
		}
		e.post(peer.Address(), text)
	}
	e.await(func() {
		e.Ask(ctx, host.Draft{To: peer.Address(), Value: "question", Deadline: deadline, AnswerWithin: deadline})
	})
	e.post("hyperty://localhost/absent", e.Address())
	e.post(peer.side, "taken out of order")
}

func main() {
	url, folder := os.Args[1], os.Args[2]
	crashed, closed := connect(url, filepath.Join(folder, "crashed")), connect(url, filepath.Join(folder, "closed"))
	for range 5 {
		check(crashed.Send(ctx, closed.side, "acknowledged"))
		check(closed.Send(ctx, crashed.side, "acknowledged"))
	}
	crashed.leaveMessages(closed)
	closed.leaveMessages(crashed)
	closed.post(crashed.side, "in hand")
	<-crashed.inHand
	crashedLost, closedLost := crashed.watchNode(), closed.watchNode()
	fmt.Println("pending", crashed.Address(), closed.Address())

	_, err := io.Copy(io.Discard, os.Stdin)
	check(err)
	<-crashedLost // or a send would be bound to the service of the dead node
	<-closedLost
	for _, e := range []*end{crashed, closed} {
		e.await(func() {
			e.Queue("jobs").Send(ctx, e.Address(), host.Properties{Headers: map[string]string{"region": "eu"}})
		})
	}
	fmt.Println("stored", time.Now().UnixMilli())
	check(closed.Close())
}
