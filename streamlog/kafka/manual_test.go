package kafka

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/streamlog"
)

// The manual lists exactly the APIs that are served, and every setting with its default.
func TestManual(t *testing.T) {
	reference := string(must(os.ReadFile("../../docs/reference/kafka-protocol.md")))
	table, _, _ := strings.Cut(strings.ToLower(reference), "## settings")
	table = strings.Replace(table, "alterpartitionreassignments", "alterpartitionassignments", 1) // as kmsg calls it
	for key, a := range apis() {
		row := fmt.Sprintf("| %s | %d–%d |", key.Name(), a.min, a.max)
		if a.min == a.max {
			row = fmt.Sprintf("| %s | %d |", key.Name(), a.min)
		}
		if !strings.Contains(table, strings.ToLower(row)) {
			t.Errorf("the manual lacks the row %s", row)
		}
	}
	if rows := regexp.MustCompile(`(?m)^\| \w+ \| \d`).FindAllString(table, -1); len(rows) != len(apis()) {
		t.Errorf("the manual lists %d APIs, and %d are served", len(rows), len(apis()))
	}
	pages := strings.ReplaceAll(reference+string(must(os.ReadFile("../../docs/guide/stream-groups.md"))), "`", "")
	for _, s := range slices.Concat(streamlog.Settings, groupSettings) {
		if !regexp.MustCompile(regexp.QuoteMeta(s.Name) + `[^|\n]* \| ` + regexp.QuoteMeta(s.Default) + ` ?\|`).MatchString(pages) {
			t.Errorf("the manual lacks the setting %s with the default %q", s.Name, s.Default)
		}
	}
}
