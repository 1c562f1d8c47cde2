//go:build linux

package main

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/hyroute/hyroute/bench/internal/servers"
	"github.com/hyroute/hyroute/internal/testbed/testclient"
)

// connectGo builds the client with a checkout's own library, and starts it.
func connectGo(checkout string, node *servers.Server) (run func(count, inFlight int) error, end func(), err error) {
	source, err := filepath.Abs("jobs/client/main.go")
	if err != nil {
		return nil, nil, err
	}
	client := exec.Command("go", "-C", checkout, "run", source, "ws://"+node.HTTP+"/ws")
	client.Stderr = os.Stderr
	in, inErr := client.StdinPipe()
	out, outErr := client.StdoutPipe()
	if err := errors.Join(inErr, outErr, client.Start()); err != nil {
		return nil, nil, err
	}
	lines := bufio.NewReader(out)
	run = func(count, inFlight int) error {
		fmt.Fprintln(in, count, inFlight, *size) // the read fails if this does
		_, err := lines.ReadString('\n')
		return err
	}
	return run, func() {
		in.Close()
		_ = client.Wait() // run has reported any failure
	}, nil
}

func connectSTOMP(_ string, node *servers.Server) (run func(count, inFlight int) error, end func(), err error) {
	sender, err := dialSTOMP(node)
	if err != nil {
		return nil, nil, err
	}
	worker, err := dialSTOMP(node)
	if err == nil {
		err = worker.Ask("SUBSCRIBE\nid:1\nack:client-individual\ndestination:/queue/jobs", nil)
	}
	body := []byte(strings.Repeat("x", *size))
	// A job ends when both the receipt and the message have come, and the next one then takes its place.
	run = func(count, inFlight int) error {
		for sent, ended := 0, 0; ended < count; ended++ {
			for ; sent < min(ended+inFlight, count); sent++ {
				sender.Put("SEND\ndestination:/queue/jobs\nreceipt:r", body)
			}
			if _, err := sender.Expect("RECEIPT"); err != nil {
				return err
			}
			job, err := worker.Next()
			if err != nil {
				return err
			}
			worker.Put("ACK\nid:"+job.Header("ack"), nil)
			if err := worker.Flush(); err != nil {
				return err
			}
		}
		return nil
	}
	return run, func() {
		sender.Close()
		worker.Close()
	}, err
}

func dialSTOMP(node *servers.Server) (*testclient.STOMPConn, error) {
	conn, err := net.Dial("tcp", node.STOMP)
	if err != nil {
		return nil, err
	}
	c := &testclient.STOMPConn{Conn: testclient.NewConn(conn)}
	_, err = c.Login("localhost")
	return c, err
}
