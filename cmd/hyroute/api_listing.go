package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/hyroute/hyroute/internal/terminal"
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

	node   string
	login  loginFlags
	asJSON bool
}

type apiPage struct {
	rows          []json.RawMessage
	Next, Warning string
	Complete      bool
}

func (l *apiListing[Row]) flags(c *cobra.Command) {
	nodeFlag(c, &l.node)
	l.login.flags(c)
	c.Flags().BoolVar(&l.asJSON, "json", false, "print one JSON object per line")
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
	client, err := newAPIClient(l.node, l.login)
	if err != nil {
		return all, err
	}
	for {
		body, err := client.get(c.Context(), path+"?"+query.Encode())
		if err != nil {
			return all, err
		}
		page, err := l.readPage(body)
		if err != nil {
			return all, errNoAPI // a site may answer every path with its page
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

func (l *apiListing[Row]) readPage(body []byte) (apiPage, error) {
	page := apiPage{Complete: true}
	var fields map[string]json.RawMessage
	if err := errors.Join(json.Unmarshal(body, &page), json.Unmarshal(body, &fields)); err != nil {
		return page, err
	}
	err := json.Unmarshal(fields[l.field], &page.rows)
	return page, err
}

func (l *apiListing[Row]) printTable(c *cobra.Command, rows []json.RawMessage) error {
	w := tabwriter.NewWriter(c.OutOrStdout(), 0, 0, 3, ' ', 0)
	fmt.Fprintln(w, strings.Join(l.header, "\t"))
	for _, raw := range rows {
		var row Row
		if err := json.Unmarshal(raw, &row); err != nil {
			return fmt.Errorf("cannot read the node's answer: %w", err)
		}
		cells := row.cells()
		for i, cell := range cells {
			cells[i] = cmp.Or(terminal.Line(cell), "-")
		}
		fmt.Fprintln(w, strings.Join(cells, "\t"))
	}
	return w.Flush()
}
