// Command client runs the jobs of bench/jobs through the Go client. It uses only the supported API, so that it also
// builds in the checkout of an earlier release.
//
// Its argument is the node's URL. For each line "COUNT INFLIGHT SIZE" on its input it runs so many jobs, and prints a
// line.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"sync"

	"github.com/hyroute/hyroute/host"
)

func main() {
	ctx := context.Background()
	sender, worker := connect(ctx).Queue("jobs"), connect(ctx).Queue("jobs")
	handled := make(chan struct{}, 4096)
	_, err := worker.Consume(ctx, func(*host.Delivered) error {
		handled <- struct{}{}
		return nil
	})
	check(err)
	for {
		var count, inFlight, size int
		if _, err := fmt.Scan(&count, &inFlight, &size); err != nil {
			return
		}
		body := make([]byte, size)
		var senders sync.WaitGroup
		for range inFlight {
			senders.Go(func() {
				for range count / inFlight {
					check(sender.Send(ctx, body))
					<-handled
				}
			})
		}
		senders.Wait()
		fmt.Println("done")
	}
}

func connect(ctx context.Context) *host.Runtime {
	r, err := host.Connect(ctx, os.Args[1], host.Options{NoDirect: true})
	check(err)
	return r
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
