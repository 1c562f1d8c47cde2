package server_test

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/hyroute/hyroute/host"
	"github.com/hyroute/hyroute/node/auth"
	"github.com/hyroute/hyroute/node/destinations"
	"github.com/hyroute/hyroute/node/server"
)

func Example() {
	node, err := server.Start(server.Config{
		Domain: "example.org", Listen: "127.0.0.1:0", MQTT: "127.0.0.1:0",
		InMemory: true, // or DataDir, to keep messages across restarts
	})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()

	alice, err := host.Connect(context.Background(), node.URL(), host.Options{Name: "alice", NoDirect: true})
	if err != nil {
		log.Fatal(err)
	}
	defer alice.Close()
	fmt.Println(alice.Address(), alice.Registered(context.Background()))
	// Output: hyperty://example.org/alice <nil>
}

// A backend can serve the node beside its own routes, and give tokens to its users.
func ExampleServer_ServeHTTP() {
	secret := rand.Text() + rand.Text()
	settings := destinations.Config{Auth: destinations.Auth{JWT: &destinations.JWT{Secret: secret}}}
	node, err := server.Start(server.Config{InMemory: true, Settings: &settings})
	if err != nil {
		log.Fatal(err)
	}
	defer node.Close()
	routes := http.NewServeMux() // the default mux would also publish /debug/pprof/ and /debug/vars
	routes.Handle("/ws", node)
	backend := httptest.NewServer(routes)
	defer backend.Close()

	token, err := auth.Token{User: "alice", Expires: time.Now().Add(time.Hour)}.Sign([]byte(secret))
	if err != nil {
		log.Fatal(err)
	}
	ctx := context.Background()
	alice, err := host.Connect(ctx, backend.URL, host.Options{Name: "alice", Token: token, NoDirect: true})
	if err != nil {
		log.Fatal(err)
	}
	defer alice.Close()
	fmt.Println(alice.Ready(ctx), alice.Address())
	// Output: <nil> hyperty://localhost/alice
}
