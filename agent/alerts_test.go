package agent

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/weirflow/weir/internal/node"
	"github.com/weirflow/weir/obs"
)

var (
	alertRules = filepath.Join("..", "docs", "deploy", "alerts.yml")
	alertTests = filepath.Join("testdata", "alerts_test.yml")
)

// TestAlertRules checks that every metric and label in the alert rules exists, and that every alert is documented and
// has a unit test. TestAlertRulesWithPromtool runs those unit tests.
func TestAlertRules(t *testing.T) {
	read := func(path string) string {
		b, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(b)
	}
	var file struct {
		Groups []struct {
			Rules []struct{ Alert, Expr string }
		}
	}
	if err := yaml.Unmarshal([]byte(read(alertRules)), &file); err != nil {
		t.Fatal(err)
	}
	labels := map[string][]string{}
	for _, f := range families(t) {
		labels[f.name] = append(f.labels, "instance") // Prometheus adds it.
	}
	for _, name := range executorFamilies(t) {
		labels[name] = append(labels[name], "job_name", "alloc") // The agent adds them.
	}
	guide, tests := read(filepath.Join("..", "docs", "guide", "alerting.md")), read(alertTests)
	// A selector, with the labels of the aggregation around it and those that it matches.
	selector := regexp.MustCompile(`(?:by \(([^)]*)\) \((?:\w+\()?)?(weir_\w+)(?:\{([^}]*)\})?`)
	quoted, word := regexp.MustCompile(`"[^"]*"`), regexp.MustCompile(`\w+`)
	alerts := 0
	for _, g := range file.Groups {
		for _, r := range g.Rules {
			alerts++
			if !strings.Contains(guide, "| `"+r.Alert+"` |") || !strings.Contains(tests, "- alertname: "+r.Alert+"\n") {
				t.Errorf("%s is missing from the guide or from %s", r.Alert, alertTests)
			}
			used := selector.FindAllStringSubmatch(r.Expr, -1)
			if len(used) == 0 {
				t.Errorf("%s uses no metric", r.Alert)
			}
			for _, m := range used {
				have, ok := labels[m[2]]
				if !ok {
					t.Errorf("%s uses the metric %s, which does not exist", r.Alert, m[2])
				}
				for _, l := range word.FindAllString(m[1]+" "+quoted.ReplaceAllString(m[3], ""), -1) {
					if ok && !slices.Contains(have, l) {
						t.Errorf("%s uses the label %s, which %s does not have", r.Alert, l, m[2])
					}
				}
			}
		}
	}
	if documented := strings.Count(guide, "\n| `Weir"); alerts == 0 || alerts != documented {
		t.Errorf("there are %d alerts, and the guide lists %d", alerts, documented)
	}
	for _, name := range regexp.MustCompile(`weir_\w+`).FindAllString(guide, -1) {
		if labels[name] == nil {
			t.Errorf("the guide names the metric %s, which does not exist", name)
		}
	}
}

// executorFamilies returns the names of the metrics that executors export.
func executorFamilies(t *testing.T) (names []string) {
	for _, f := range familiesOf(t, node.Metrics(&obs.Registry{})) {
		names = append(names, f.name)
	}
	return names
}
