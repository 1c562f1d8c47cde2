package server

import (
	"encoding/json"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/goccy/go-yaml"

	"github.com/hyroute/hyroute/internal/testbed/ports"
	"github.com/hyroute/hyroute/internal/testbed/tier"
	"github.com/hyroute/hyroute/node/turn"
)

const monitoring = "../../deploy/monitoring/"

// A query is PromQL, with the text that shows its result.
type query struct{ expression, template string }

func alertQueries(t *testing.T) (queries []query) {
	var file struct {
		Groups []struct {
			Rules []struct {
				Alert, Expr string
				Annotations struct{ Summary, Description string }
			}
		}
	}
	check(t, yaml.Unmarshal(must(os.ReadFile(monitoring+"alerts.yaml")), &file))
	tests, readme := must(os.ReadFile(monitoring+"alerts.test.yaml")), must(os.ReadFile(monitoring+"../README.md"))
	for _, group := range file.Groups {
		for _, rule := range group.Rules {
			queries = append(queries, query{rule.Expr, rule.Annotations.Summary + rule.Annotations.Description})
			if !strings.Contains(string(tests), "- alertname: "+rule.Alert+"\n") {
				t.Errorf("no test makes %s fire", rule.Alert)
			}
			if !strings.Contains(string(readme), "`"+rule.Alert+"`") {
				t.Errorf("deploy/README.md lacks %s", rule.Alert)
			}
		}
	}
	return queries
}

func dashboardQueries(t *testing.T) (queries []query) {
	var dashboard struct {
		Templating struct {
			List []struct{ Type, Query string }
		}
		Panels []struct {
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	check(t, json.Unmarshal(must(os.ReadFile(monitoring+"dashboard.json")), &dashboard))
	for _, variable := range dashboard.Templating.List {
		if variable.Type == "query" {
			queries = append(queries, query{expression: variable.Query})
		}
	}
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			queries = append(queries, query{target.Expr, target.LegendFormat})
		}
	}
	return queries
}

var (
	noNames        = regexp.MustCompile(`"[^"]*"|\[[^]]*]|\b(and|or|unless)\b|\w+\(|\b(\w+ by|on) \(`)
	promName       = regexp.MustCompile(`\b[a-zA-Z_]\w*`)
	templatedLabel = regexp.MustCompile(`{{ ?(?:\$labels\.)?(\w+) ?}}`)
)

// names returns the metrics and labels that the query uses: all words but functions, operators and values.
func (q query) names() []string {
	names := promName.FindAllString(noNames.ReplaceAllString(q.expression, " "), -1)
	for _, match := range templatedLabel.FindAllStringSubmatch(q.template, -1) {
		names = append(names, match[1])
	}
	return names
}

// labelsByMetric returns what Prometheus would know after it has scraped the node.
func (n *testNode) labelsByMetric() map[string][]string {
	known := map[string][]string{"up": {"job", "instance"}}
	for _, family := range must(n.registry.Gather()) {
		labels := []string{"job", "instance"}
		for _, label := range family.Metric[0].Label {
			labels = append(labels, label.GetName())
		}
		known[family.GetName()] = labels
	}
	return known
}

func TestAlertsAndDashboardUseRealMetrics(t *testing.T) {
	tier.Integration(t)
	members, nodes := ports.Reserve(t, 3), make([]*testNode, 3)
	var group sync.WaitGroup
	for i := range nodes {
		group.Go(func() {
			brief := func(c *Config) { c.ClusterTimeout = briefClusterTimeout }
			nodes[i] = start(t, "", asMember(members, i, t.TempDir()), brief)
		})
	}
	group.Wait()
	if t.Failed() {
		return
	}
	nodes[0].enqueue("a") // connections have no series before the first
	known := start(t, "", func(c *Config) { c.TLS = newCertificateFiles(t, firstLeaf).TLS }).labelsByMetric()
	maps.Copy(known, start(t, "", func(c *Config) { c.TURN = &turn.Config{Listen: anyPort} }).labelsByMetric())
	maps.Copy(known, nodes[0].labelsByMetric())

	for file, queries := range map[string][]query{"alerts.yaml": alertQueries(t), "dashboard.json": dashboardQueries(t)} {
		if len(queries) == 0 {
			t.Errorf("%s has no queries", file)
		}
		for _, q := range queries {
			var labels []string
			for _, name := range q.names() {
				labels = append(labels, known[name]...)
			}
			for _, name := range q.names() {
				if known[name] == nil && !slices.Contains(labels, name) {
					t.Errorf("%s: %s is neither a metric, nor a label of one in %s", file, name, q.expression)
				}
			}
		}
	}
}
