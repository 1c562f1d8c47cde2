package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/hyroute/hyroute/internal/testbed/firefox"
)

// step is one thing to do with a tab, which is opened when it is first named.
type step struct {
	Tab   string `json:"tab"`
	Open  string `json:"open"`  // a URL
	Eval  string `json:"eval"`  // an expression: its value is the answer's
	Close bool   `json:"close"` // the tab
}

// answer is what became of a step.
type answer struct {
	Value json.RawMessage `json:"value,omitempty"`
	Error string          `json:"error,omitempty"`
}

// follow takes steps one after the other, and answers each.
func follow(ctx context.Context, browser *firefox.Browser, in io.Reader, out io.Writer) error {
	tabs := map[string]*firefox.Page{}
	answers := json.NewEncoder(out)
	for steps := json.NewDecoder(in); ; {
		var s step
		if err := steps.Decode(&s); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return fmt.Errorf("a step: %w", err)
		}
		var a answer
		if err := s.take(ctx, browser, tabs, &a.Value); err != nil {
			a.Error = err.Error()
		}
		if err := answers.Encode(a); err != nil {
			return err
		}
	}
}

func (s *step) take(ctx context.Context, browser *firefox.Browser, tabs map[string]*firefox.Page, value *json.RawMessage) (err error) {
	page := tabs[s.Tab]
	if page == nil {
		if page, err = browser.NewPage(ctx, os.Stderr); err != nil {
			return err
		}
		tabs[s.Tab] = page
	}
	switch {
	case s.Open != "":
		return page.Open(ctx, s.Open)
	case s.Eval != "":
		return page.Eval(ctx, s.Eval, value)
	case s.Close:
		delete(tabs, s.Tab)
		return page.Close(ctx)
	}
	return errors.New("a step without anything to do")
}
