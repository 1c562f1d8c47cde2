// Command stalled crashes with two stores whose node has stopped answering. They have frames and pings in flight, and
// have failed to connect directly. The recorder builds it with a release.
//
// Usage: stalled NODE_URL FOLDER. Its input must end when the node is frozen.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/hyroute/hyroute/host"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	ctx := context.Background()
	var pair [2]*host.Runtime
	for i := range pair {
		store := filepath.Join(os.Args[2], fmt.Sprint("stalled-", i))
		r, err := host.Connect(ctx, os.Args[1], host.Options{Store: store, NoDirect: i == 1})
		check(err)
		check(r.Registered(ctx))
		r.Listen(func(*host.Message) {})
		pair[i] = r
	}
	for range 20 {
		for i, r := range pair {
			check(r.Send(ctx, pair[1-i].Address(), "acknowledged"))
		}
	}
	fmt.Println("connected")

	_, err := io.Copy(io.Discard, os.Stdin)
	check(err)
	for n := range 20 {
		for i, r := range pair {
			<-r.Post(host.Draft{To: pair[1-i].Address(), Value: strconv.Itoa(n), Deadline: 10 * time.Minute}).Stored()
		}
		time.Sleep(100 * time.Millisecond) // so that the silence lasts long enough for pings
	}
}
