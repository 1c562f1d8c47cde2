package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"

	"github.com/spf13/cobra"
)

// apiPageSize is the most rows that the HTTP API puts in a page.
const apiPageSize = "1000"

// A tableRow is a row of an answer of the HTTP API.
type tableRow interface{ cells() []string }

// An apiListing prints all pages of a listing of the HTTP API.
type apiListing[Row tableRow] struct {
	field      string // the answer's field with the rows
	header     []string
	empty      string // the note for a listing without rows
	incomplete string // what "complete": false means

	apiFlags
}

// apiFlags are the flags of a command that uses the HTTP API.
type apiFlags struct {
	node   string
	login  loginFlags
	asJSON bool

	client *apiClient // nil before the first call
}

type apiPage struct {
	rows          []json.RawMessage
	Next, Warning string
	Complete      bool
}

func (a *apiFlags) flags(c *cobra.Command) {
	nodeFlag(c, &a.node)
	a.login.flags(c)
	c.Flags().BoolVar(&a.asJSON, "json", false, "print one JSON object per line")
}

// read decodes the answer at a path into each of the targets.
func (a *apiFlags) read(c *cobra.Command, path string, targets ...any) error {
	return a.call(c, http.MethodGet, path, targets...)
}

// call is read for any method that can be repeated.
func (a *apiFlags) call(c *cobra.Command, method, path string, targets ...any) (err error) {
	if a.client == nil {
		if a.client, err = newAPIClient(a.node, a.login); err != nil {
			return err
		}
	}
	body, err := a.client.do(c.Context(), method, path)
	if err != nil {
		return err
	}
	for _, target := range targets {
		if json.Unmarshal(body, target) != nil {
			return errNoAPI // a site may answer every path with its page
		}
	}
	return nil
}

func (l *apiListing[Row]) print(c *cobra.Command, path string, query url.Values) error {
	all, err := l.fetch(c, path, query)
	switch {
	case err != nil:
		return err
	case l.asJSON:
		err = printJSONLines(c.OutOrStdout(), all.rows)
	case len(all.rows) == 0:
		c.PrintErrln(l.empty)
	default:
		err = l.printTable(c, all.rows)
	}
	if all.Warning != "" {
		warn(c, "warning: %s", all.Warning)
	}
	if !all.Complete {
		warn(c, "warning: the list may be incomplete: %s", l.incomplete)
	}
	return err
}

// fetch returns all pages combined.
func (l *apiListing[Row]) fetch(c *cobra.Command, path string, query url.Values) (apiPage, error) {
	all := apiPage{Complete: true}
	for {
		var body json.RawMessage
		if err := l.read(c, path+"?"+query.Encode(), &body); err != nil {
			return all, err
		}
		page, err := readAPIPage(body, l.field)
		if err != nil {
			return all, errNoAPI
		}
		all.rows = append(all.rows, page.rows...)
		all.Warning = cmp.Or(all.Warning, page.Warning)
		all.Complete = all.Complete && page.Complete
		if page.Next == "" {
			return all, nil
		}
		if page.Next == query.Get("after") {
			return all, errors.New("the same page came twice; check that a proxy passes the URL's query on")
		}
		query.Set("after", page.Next)
	}
}

func readAPIPage(body []byte, field string) (apiPage, error) {
	page := apiPage{Complete: true}
	var fields map[string]json.RawMessage
	if err := errors.Join(json.Unmarshal(body, &page), json.Unmarshal(body, &fields)); err != nil {
		return page, err
	}
	err := json.Unmarshal(fields[field], &page.rows)
	return page, err
}

func (l *apiListing[Row]) printTable(c *cobra.Command, raw []json.RawMessage) error {
	rows, err := decodeRows[Row](raw)
	if err != nil {
		return err
	}
	return printTable(c.OutOrStdout(), l.header, rows)
}

func decodeRows[Row any](raw []json.RawMessage) ([]Row, error) {
	rows := make([]Row, len(raw))
	for i := range raw {
		if err := json.Unmarshal(raw[i], &rows[i]); err != nil {
			return nil, fmt.Errorf("cannot read the node's answer: %w", err)
		}
	}
	return rows, nil
}
