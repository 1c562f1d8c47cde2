package httpapi

import (
	"slices"

	"github.com/hyroute/hyroute/node/internal/connections"
)

var connectionListing = listing[connections.Row]{
	field: "connections",
	figures: map[string]func(connections.Row) float64{
		"ageMs":        func(r connections.Row) float64 { return float64(r.AgeMs) },
		"waitingBytes": func(r connections.Row) float64 { return float64(r.WaitingBytes) },
		"roundTripMs":  func(r connections.Row) float64 { return r.RoundTripMs },
	},
}

func (s *Service) listConnections(c *call) *response {
	if refusal := admitListing(c); refusal != nil {
		return refusal
	}
	if refusal := connectionListing.checkSort(c); refusal != nil {
		return refusal
	}
	visible, refusal := s.visibleUsers(c)
	if refusal != nil {
		return refusal
	}
	directory := s.options.Connections
	search := searchOf(c)
	after := c.query.Get("after")
	// Measuring asks all nodes, so the usual call, for the first page by name, measures only that page.
	measuresAll := after != "" || connectionListing.figure(c) != nil
	page, _ := connectionListing.read(s, c, after, func(add func(string, connections.Row)) (summary, error) {
		rows := slices.DeleteFunc(directory.Clients(), func(r connections.Row) bool {
			return !visible(r.User) ||
				!search.finds(r.User, r.Client, r.Address, r.Runtime) && !search.finds(directory.Addresses(r)...)
		})
		complete := measuresAll && directory.Measure(s.ctx, rows)
		for _, row := range rows {
			add(row.User+" "+row.ID, row)
		}
		return summary{"complete": complete}, nil
	})
	body := connectionListing.body(page)
	rows := page.Values()
	if !measuresAll {
		body["complete"] = directory.Measure(s.ctx, rows)
	}
	for i := range rows {
		rows[i].Names = directory.Names(rows[i])
	}
	body[connectionListing.field] = rows
	return jsonResponse(body)
}
