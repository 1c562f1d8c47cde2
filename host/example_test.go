package host_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"strings"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/server"
)

// exampleNode stands in for `hyroute serve`.
func exampleNode() *server.Server {
	node, err := server.Start(server.Config{InMemory: true, Listen: "127.0.0.1:0"})
	if err != nil {
		log.Fatal(err)
	}
	return node
}

func exampleClient(node *server.Server, options host.Options) *host.Runtime {
	options.NoDirect = true // the relay is enough for these examples
	me, err := host.Connect(context.Background(), node.URL(), options)
	if err != nil {
		log.Fatal(err)
	}
	return me
}

func Example() {
	ctx := context.Background()
	node, err := server.Start(server.Config{InMemory: true, Listen: "127.0.0.1:0"}) // or `hyroute serve`
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()

	alice, err := host.Connect(ctx, node.URL(), host.Options{Name: "alice", Listener: func(m *host.Message) {
		fmt.Println("alice has", m.Text())
		m.Reply("thanks")
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer alice.Close()

	me, err := host.Connect(ctx, node.URL(), host.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer me.Close()
	answer, err := me.Request(ctx, "alice", "hello")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("alice says", answer.Text())
	// Output:
	// alice has hello
	// alice says thanks
}

func ExampleRuntime_Join() {
	ctx := context.Background()
	node := exampleNode()
	defer node.Close()
	alice, bob := exampleClient(node, host.Options{}), exampleClient(node, host.Options{})
	defer alice.Close()
	defer bob.Close()

	room, err := alice.Join(ctx, "lobby", host.JoinOptions{})
	if err != nil {
		log.Fatal(err)
	}
	same, err := bob.Join(ctx, "lobby", host.JoinOptions{State: "Bob"})
	if err != nil {
		log.Fatal(err)
	}
	if err := same.Broadcast(ctx, "hello"); err != nil {
		log.Fatal(err)
	}
	for event := range room.Events(ctx) {
		if m, ok := event.(*host.RoomMessage); ok {
			fmt.Printf("%s says %s\n", m.Member.State, m.Text())
			break
		}
	}
	// Output: "Bob" says hello
}

func ExampleRuntime_SendStream() {
	node := exampleNode()
	defer node.Close()
	alice, bob := exampleClient(node, host.Options{}), exampleClient(node, host.Options{})
	defer alice.Close()
	defer bob.Close()

	bob.HandleStreams(func(s *host.IncomingStream) error {
		text, err := io.ReadAll(s)
		fmt.Printf("%s: %s\n", s.Name, text)
		return err
	})
	file := strings.NewReader("hello")
	_, err := alice.SendStream(context.Background(), bob.Address(), file, host.StreamOptions{Name: "notes.txt"})
	if err != nil {
		log.Fatal(err)
	}
	// Output: notes.txt: hello
}

func ExampleQueue() {
	ctx := context.Background()
	node := exampleNode()
	defer node.Close()
	me := exampleClient(node, host.Options{})
	defer me.Close()

	type order struct{ Item int }
	if err := me.Queue("orders").Send(ctx, order{Item: 7}); err != nil {
		log.Fatal(err)
	}
	shipped := make(chan order, 1)
	_, err := me.Queue("orders").Consume(ctx, func(d *host.Delivered) error {
		var o order
		if err := d.Decode(&o); err != nil {
			return err // the message is redelivered
		}
		shipped <- o
		return nil // acknowledges it
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("shipped item", (<-shipped).Item)
	// Output: shipped item 7
}

func ExampleTopic() {
	ctx := context.Background()
	node := exampleNode()
	defer node.Close()
	me := exampleClient(node, host.Options{})
	defer me.Close()

	news := make(chan string, 1)
	_, err := me.Topic("news.#").Subscribe(ctx, func(d *host.Delivered) error {
		news <- d.Text()
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := me.Topic("news.europe").Publish(ctx, "rain"); err != nil {
		log.Fatal(err)
	}
	fmt.Println(<-news)
	// Output: rain
}

func ExampleError() {
	node := exampleNode()
	defer node.Close()
	me := exampleClient(node, host.Options{})
	defer me.Close()

	err := me.Send(context.Background(), "not an address", "hello")
	fmt.Println(errors.Is(err, &host.Error{Code: host.BadAddress}))
	// Output: true
}
