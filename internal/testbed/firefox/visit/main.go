// Command visit opens a page in a Firefox with an empty profile, evaluates an expression in it, waits for that if it is a
// promise, and prints its value as JSON. What the page's console says goes to standard error.
//
//	go run ./internal/testbed/firefox/visit http://localhost:8080 'document.title'
//
// Without arguments it takes steps, one a line of standard input, until that ends, and answers each by a line:
//
//	{"tab":"a","open":"http://localhost:8080"}
//	{"tab":"a","eval":"document.title"}
//	{"tab":"a","close":true}
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"

	"github.com/hyroute/hyroute/internal/testbed/firefox"
)

func main() {
	if len(os.Args) != 1 && len(os.Args) != 3 {
		fmt.Fprintln(os.Stderr, "usage: visit [URL EXPRESSION]")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, func(browser *firefox.Browser) error {
		if len(os.Args) == 1 {
			return follow(ctx, browser, os.Stdin, os.Stdout)
		}
		value, err := visit(ctx, browser, os.Args[1], os.Args[2])
		if err == nil {
			fmt.Println(string(value))
		}
		return err
	})
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "visit:", err)
		os.Exit(1)
	}
}

// run gives a browser to use, and ends it after that.
func run(ctx context.Context, use func(*firefox.Browser) error) (err error) {
	program, err := firefox.Find()
	if err != nil {
		return err
	}
	browser, err := firefox.Start(ctx, nil, exec.CommandContext(ctx, program))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, browser.Close()) }()
	return use(browser)
}

func visit(ctx context.Context, browser *firefox.Browser, url, expression string) (value json.RawMessage, err error) {
	page, err := browser.NewPage(ctx, os.Stderr)
	if err != nil {
		return nil, err
	}
	if err := page.Open(ctx, url); err != nil {
		return nil, err
	}
	err = page.Eval(ctx, expression, &value)
	return value, err
}
