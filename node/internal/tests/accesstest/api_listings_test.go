package accesstest

import (
	"net/url"
	"slices"
	"strings"

	"github.com/hyroute/hyroute/runtime/message"
)

// listConnections asks for all connections, and for those of one user.
func (r *apiRun) listConnections(k *token, one *user) {
	manages := func(u *user) bool { return k.rights.permit(manage, topic, u.topic()) }
	check := func(query string, asked ...*user) {
		var page struct{ Connections []struct{ User string } }
		if !r.call(k, "GET connections?limit=1000"+query, "", statusIf(slices.ContainsFunc(asked, manages)), &page) {
			return
		}
		var got, want []string
		for _, row := range page.Connections {
			if !manages(&user{name: row.User}) {
				panic("the connection of " + row.User + " is listed")
			}
			if strings.HasPrefix(row.User, r.prefix+"-") && row.User != r.root.name {
				got = append(got, row.User)
			}
		}
		for _, d := range r.devices {
			if slices.Contains(asked, d.user) && manages(d.user) {
				want = append(want, d.user.name)
			}
		}
		same(got, slices.Sorted(slices.Values(want)))
		r.tally["connections"] += len(got)
	}
	check("", r.users...)
	check("&user="+url.QueryEscape(one.name), one)
}

func (r *apiRun) listQueues(k *token) {
	var shown answer
	for after := ""; ; {
		var page struct {
			Queues        []message.DestinationState
			Next, Warning string
		}
		if !r.call(k, "GET queues?limit=200&after="+after, "", 200, &page) {
			return
		}
		if page.Warning != "" && len(page.Queues) > 0 {
			panic("a listing that can never be filled has rows")
		}
		shown.List = append(shown.List, page.Queues...)
		after = page.Next
		if after == "" {
			break
		}
	}
	r.checkList(&user{rights: k.rights}, shown)
}

// inspectQueues asks for each queue by its name. Without the permission, the answer is the same whether it exists.
func (r *apiRun) inspectQueues(k *token) {
	for _, n := range r.used {
		want := statusIf(k.rights.permit(browse, queue, n))
		if want == 200 && !r.exists(target{kind: queue, name: n}) {
			want = 404
		}
		path := url.PathEscape("queue:///" + r.dotted(n))
		r.call(k, "GET queue-messages/"+path, "", want, nil)
		if r.call(k, "GET queues/"+path, "", want, nil) {
			r.tally["inspected"]++
			want = statusIf(k.rights.permit(browse, queue, name{"dead"}))
		}
		r.call(k, "GET dead-letters/"+path, "", want, nil)
	}
}

func (r *apiRun) listUsage(k *token) {
	manages := func(u *user) bool { return k.rights.permit(manage, topic, u.topic()) }
	var page struct{ Usage []struct{ User string } }
	r.call(k, "GET usage?limit=1000", "", statusIf(slices.ContainsFunc(r.users, manages)), &page)
	for _, row := range page.Usage {
		if !manages(&user{name: row.User}) {
			panic("the usage of " + row.User + " is listed")
		}
		r.tally["usage"]++
	}
}
