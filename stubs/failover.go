package stubs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
)

const (
	dialStagger  = 500 * time.Millisecond // delay until the next URL is tried; a paused node gives no error
	balancedURLs = 5                      // attempts if a cluster has one URL, which a load balancer spreads
)

// nextURLs returns the URLs of list in the order to try after the connection on last has ended. The URL of last goes to
// the end. A cluster's only URL is repeated, because a load balancer may pick another node each time.
func nextURLs(list string, last *Socket) []string {
	urls := strings.Split(list, ",")
	if len(urls) == 1 && last.silence > 0 {
		return slices.Repeat(urls, balancedURLs)
	}
	next := slices.Index(urls, last.url) + 1
	return slices.Concat(urls[next:], urls[:next])
}

// dialAny returns the first socket that completes the handshake. It dials the URLs in order, and starts the next one
// when an attempt fails or after dialStagger.
func dialAny(ctx context.Context, urls []string, dial DialFunc, oldest int) (*Socket, error) {
	if len(urls) == 1 {
		return dialOne(ctx, urls[0], dial, oldest)
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var winner *Socket
	sockets := make(chan *Socket)
	errs := make([]error, len(urls))
	for started, ended := 0, 0; ended < started || winner == nil && started < len(urls); {
		var stagger <-chan time.Time
		if i := started; winner == nil && i < len(urls) {
			started, stagger = i+1, time.After(dialStagger)
			go func() {
				s, err := dialOne(ctx, urls[i], dial, oldest)
				errs[i] = err
				sockets <- s
			}()
		}
		select {
		case <-stagger:
		case s := <-sockets:
			ended++
			if s != nil && winner != nil {
				s.Close()
			} else if s != nil {
				winner = s
				cancel()
			}
		}
	}
	if winner != nil {
		return winner, nil
	}
	return nil, combine(errs)
}

// combine joins errors into one line. The result matches ErrUnsupportedNode, which stops retries, only if all of the
// errors do.
func combine(errs []error) error {
	errs = slices.CompactFunc(errs, func(a, b error) bool { return a.Error() == b.Error() })
	all := errs[0]
	for _, err := range errs[1:] {
		if errors.Is(all, ErrUnsupportedNode) {
			all, err = err, all
		}
		all = fmt.Errorf("%w; %s", all, strings.TrimPrefix(err.Error(), "stubs: "))
	}
	return all
}
