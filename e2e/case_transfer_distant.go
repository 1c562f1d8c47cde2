//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// transferWithKills sends a stream over a long and lossy link, and kills single extra connections at each end that is
// a page. The stream has no size and goes on until then, so that every kill strikes during the transfer.
func transferWithKills(ctx context.Context, t *trial, receiver transferEnd) (err error) {
	least := int64(64 << 20)
	if t.settings.short {
		least = 4 << 20
	}
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	far := t.network.Ends()[1]
	shorten, err := far.Delay(40 * time.Millisecond)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, far.PassUDP(), shorten()) }()
	if err := far.LoseUDP(1); err != nil {
		return err
	}
	return withTransferPage(ctx, t, 0, func(sender transferEnd) error {
		type step struct {
			page page
			call string
			args []any
		}
		steps := []step{
			{sender.page, "transfer.start", []any{receiver.address}},
			{sender.page, "transfer.reached", []any{0, "direct"}},
			{sender.page, "transfer.allow", []any{int64(1) << 40}},
			{sender.page, "transfer.killExtra", nil},
			{receiver.page, "transfer.killExtra", nil},
			{sender.page, "transfer.reached", []any{least, "direct"}},
			{sender.page, "transfer.killExtra", nil},
			{sender.page, "transfer.end", nil},
			{sender.page, "transfer.hash", nil},
			{sender.page, "transfer.chat", nil},
			{sender.page, "transfer.extrasClosed", nil},
		}
		for _, s := range steps {
			if s.page == nil {
				continue // the command
			}
			t.note("%s %v", s.call, s.args)
			if err := s.page.Call(ctx, s.call, nil, s.args...); err != nil {
				return err
			}
		}
		sent, senderErr := sender.hash()
		received, receiverErr := receiver.hash()
		if err := errors.Join(senderErr, receiverErr); err != nil {
			return err
		}
		if sent != received {
			return fmt.Errorf("sent bytes with the hash %s, received %s", sent, received)
		}
		return nil
	})
}
