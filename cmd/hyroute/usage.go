package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
)

const maxUsageRows = 1000

// A usageRow is a row of one list of the command usage.
type usageRow interface {
	tableRow
	identity() string
	size() int64
}

type userUsage struct {
	User                                          string
	Bytes, SentBytes, SubscribedBytes, QuotaBytes int64
}

func (u userUsage) identity() string { return u.User }
func (u userUsage) size() int64      { return u.Bytes }

func (u userUsage) cells() []string {
	quota := ""
	if u.QuotaBytes > 0 {
		quota = byteSize(u.QuotaBytes)
	}
	return []string{byteSize(u.Bytes), byteSize(u.SentBytes), byteSize(u.SubscribedBytes), quota, u.User}
}

type queueUsage struct{ queueRow }

func (q queueUsage) identity() string { return cmp.Or(q.ID, q.At) } // a subscription has a row for each topic
func (q queueUsage) size() int64      { return q.Bytes }

func (q queueUsage) cells() []string {
	return []string{byteSize(q.Bytes), byteSize(q.MemoryBytes), strconv.Itoa(q.Ready + q.Delayed + q.Held), q.name()}
}

type logUsage struct {
	Room    string
	Bytes   int64
	Entries int
}

func (l logUsage) identity() string { return l.Room }
func (l logUsage) size() int64      { return l.Bytes }
func (l logUsage) cells() []string {
	return []string{byteSize(l.Bytes), strconv.Itoa(l.Entries), l.Room}
}

type connectionUsage struct {
	ID, User, Address, Client string
	WaitingBytes              int64
}

func (r connectionUsage) identity() string { return r.ID }
func (r connectionUsage) size() int64      { return r.WaitingBytes }

func (r connectionUsage) cells() []string {
	return []string{byteSize(r.WaitingBytes), r.User, r.Address, cmp.Or(r.Client, r.ID)}
}

// A usageReport collects the lists of the command usage.
type usageReport struct {
	apiFlags
	command *cobra.Command
	limit   int
	lists   map[string][]json.RawMessage // for --json
	printed bool
}

func usageCommand() *cobra.Command {
	r := usageReport{lists: map[string][]json.RawMessage{}}
	c := &cobra.Command{
		Use:   "usage",
		Short: "Show who uses the disk and the memory",
		Long: "List the largest users, queues and logs, and the connections for which the most waits in memory.\n" +
			"The node needs --api or --console.\n\n" +
			"You see the users for whose topic $users.ID you have the manage permission, the queues that you may\n" +
			"browse, and the logs that you may read. Queues include those that take the most memory.",
		Example: "  hyroute usage\n  hyroute usage --limit 50 --json",
		Args:    argumentCount(0, 0, "no arguments"),
		RunE: func(c *cobra.Command, _ []string) error {
			r.command = c
			return r.print()
		},
	}
	r.flags(c)
	c.Flags().IntVar(&r.limit, "limit", 10, "show the largest `n` of each kind")
	return c
}

func (r *usageReport) print() error {
	if r.limit < 1 || r.limit > maxUsageRows {
		return usageError{fmt.Errorf("--limit must be from 1 to %d, got %d", maxUsageRows, r.limit)}
	}
	steps := []func(*usageReport) error{
		usageList[userUsage]{"users", "usage", []string{"bytes"},
			[]string{"SIZE", "SENT", "SUBSCRIBED", "QUOTA", "USER"}}.add,
		usageList[queueUsage]{"queues", "queues", []string{"bytes", "memoryBytes"},
			[]string{"SIZE", "IN MEMORY", "MESSAGES", "QUEUE"}}.add,
		usageList[logUsage]{"logs", "logs", []string{"bytes"}, []string{"SIZE", "ENTRIES", "LOG"}}.add,
		usageList[connectionUsage]{"connections", "connections", []string{"waitingBytes"},
			[]string{"WAITING", "USER", "ADDRESS", "CONNECTION"}}.add,
	}
	for _, add := range steps {
		if err := add(r); err != nil {
			return err
		}
	}
	if r.asJSON {
		return printJSONLines(r.command.OutOrStdout(), []any{r.lists})
	}
	if !r.printed {
		r.command.PrintErrln("Nothing that you may see takes any space.")
	}
	return nil
}

// A usageList is one kind of row in a usageReport.
type usageList[Row usageRow] struct {
	name   string
	route  string   // also the answer's field with the rows
	sorts  []string // the list has the largest rows of each order
	header []string
}

// add prints the list, or keeps it for --json. A list that the user may not see gets a warning.
func (l usageList[Row]) add(r *usageReport) error {
	found, err := l.fetch(r)
	warning := found.warning
	if errors.Is(err, errForbidden) {
		warning = err.Error()
	} else if err != nil {
		return err
	}
	if warning != "" {
		warn(r.command, "warning: no %s: %s", l.name, warning)
	}
	r.lists[l.name] = append([]json.RawMessage{}, found.raw...)
	if r.asJSON || len(found.rows) == 0 {
		return nil
	}
	if r.printed {
		fmt.Fprintln(r.command.OutOrStdout())
	}
	r.printed = true
	return printTable(r.command.OutOrStdout(), l.header, found.rows)
}

// largestRows collects the rows of a usageList, as the node sent them and decoded.
type largestRows[Row usageRow] struct {
	raw     []json.RawMessage
	rows    []Row
	warning string
}

// fetch returns the largest rows of each order that take any space.
func (l usageList[Row]) fetch(r *usageReport) (found largestRows[Row], err error) {
	for _, sort := range l.sorts {
		if err := l.fetchOrder(r, sort, &found); err != nil {
			return largestRows[Row]{}, err
		}
	}
	return found, nil
}

// fetchOrder adds the largest rows of one order. One subscription can fill a page, because each topic has a row.
func (l usageList[Row]) fetchOrder(r *usageReport, sort string, found *largestRows[Row]) error {
	query := url.Values{"sort": {sort}, "limit": {strconv.Itoa(r.limit)}}
	seen := map[string]bool{}
	for {
		page, rows, err := l.fetchPage(r, query)
		if err != nil {
			return err
		}
		found.warning = page.Warning
		for i, row := range rows {
			isSame := func(other Row) bool { return other.identity() == row.identity() }
			if row.size() > 0 && !slices.ContainsFunc(found.rows, isSame) {
				found.raw = append(found.raw, page.rows[i])
				found.rows = append(found.rows, row)
			}
			seen[row.identity()] = true
			if len(seen) == r.limit {
				return nil
			}
		}
		if page.Next == "" || page.Next == query.Get("after") {
			return nil
		}
		query.Set("after", page.Next)
		query.Set("limit", strconv.Itoa(maxUsageRows))
	}
}

func (l usageList[Row]) fetchPage(r *usageReport, query url.Values) (apiPage, []Row, error) {
	var body json.RawMessage
	if err := r.read(r.command, l.route+"?"+query.Encode(), &body); err != nil {
		return apiPage{}, nil, err
	}
	page, err := readAPIPage(body, l.route)
	if err != nil {
		return page, nil, errNoAPI
	}
	rows, err := decodeRows[Row](page.rows)
	return page, rows, err
}
