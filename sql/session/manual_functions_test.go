package session

import (
	"bytes"
	"encoding/json"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/parse"
)

func functionsPage(t *testing.T) string {
	t.Helper()
	page, err := os.ReadFile("../../docs/reference/sql-functions.md")
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

// TestManualListsFunctions checks that each function has a row with a signature and a description.
func TestManualListsFunctions(t *testing.T) {
	signature := regexp.MustCompile("`(\\w+)(?:[(`]| →)")
	listed := map[string]bool{}
	for _, row := range regexp.MustCompile("(?m)^\\| (`.*?`) \\| \\w").FindAllStringSubmatch(functionsPage(t), -1) {
		for _, m := range signature.FindAllStringSubmatch(row[1], -1) {
			listed[m[1]] = true
		}
	}
	for _, name := range function.Names() {
		if !listed[name] {
			t.Errorf("docs/reference/sql-functions.md has no row for %s", name)
		}
	}
}

// TestManualFunctionExamples evaluates the example in each row, and compares its result with that on the page.
func TestManualFunctionExamples(t *testing.T) {
	example := regexp.MustCompile("(?m)`([^`]+)` → `([^`]+)` \\|$")
	from := map[string]string{"Aggregate functions": " FROM samples", "Window functions": " FROM samples ORDER BY x"}
	s := &Session{Options: Options{Parallelism: 1}}
	ran := 0
	for _, section := range strings.Split(functionsPage(t), "\n## ")[1:] {
		heading, _, _ := strings.Cut(section, "\n")
		for _, setup := range sqlExample.FindAllStringSubmatch(section, -1) {
			exampleValues(t, s, setup[1])
		}
		for _, m := range example.FindAllStringSubmatch(section, -1) {
			query := "SELECT coalesce((" + strings.ReplaceAll(m[1], `\|`, "|") + ")::text, 'NULL') AS value" + from[heading]
			if got := exampleValues(t, s, query); got != m[2] {
				t.Errorf("%s is %s, but the page has %s", m[1], got, m[2])
			}
			ran++
		}
	}
	if ran < 200 {
		t.Errorf("only %d examples ran", ran)
	}
}

// exampleValues runs a script, and returns the strings in its column "value", separated by commas.
func exampleValues(t *testing.T, s *Session, script string) string {
	t.Helper()
	statements, err := parse.Parse(script)
	if err != nil {
		t.Errorf("%s: %v", script, err)
	}
	var out bytes.Buffer
	for _, one := range statements {
		if err := s.Run(t.Context(), one, Print(&out, "json")); err != nil {
			t.Errorf("%s: %v", script, err)
		}
	}
	var values []string
	for line := range bytes.Lines(out.Bytes()) {
		var row struct{ Value string }
		if err := json.Unmarshal(line, &row); err != nil {
			t.Fatal(err)
		}
		values = append(values, row.Value)
	}
	return strings.Join(values, ", ")
}
