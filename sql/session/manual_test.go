package session

import (
	"bytes"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/datagen"
	"github.com/weirflow/weir/sql/parse"
)

// sqlExample matches a block of SQL, and the block of text that follows it directly, if there is one.
var sqlExample = regexp.MustCompile("(?s)```sql\n(.*?)```\n(\n```text\n(.*?)```\n)?")

// TestManual parses each example in the SQL reference. It runs those that are followed by their output, in one session
// for each page. WEIR_UPDATE=1 rewrites the output.
func TestManual(t *testing.T) {
	t.Chdir("../..")
	pages, err := filepath.Glob("docs/reference/sql*.md")
	if err != nil {
		t.Fatal(err)
	}
	ran := 0
	for _, name := range pages {
		page, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		s := &Session{Options: Options{Parallelism: 2, Drivers: []connector.Driver{datagen.Driver()}}}
		updated := sqlExample.ReplaceAllStringFunc(string(page), func(block string) string {
			m := sqlExample.FindStringSubmatch(block)
			statements, err := parse.Parse(m[1])
			if strings.HasPrefix(filepath.Base(name), "sql-database") {
				_, err = parse.ParseCommands(m[1], nil)
			}
			if err != nil {
				t.Errorf("%s: %v in\n%s", name, err, m[1])
			}
			if m[2] == "" {
				return block
			}
			var out bytes.Buffer
			for _, one := range statements {
				if err := s.Run(t.Context(), one, Print(&out, "table")); err != nil {
					t.Errorf("%s: %v in\n%s", name, err, m[1])
				}
			}
			ran++
			if out.String() != m[3] && os.Getenv("WEIR_UPDATE") == "" {
				t.Errorf("%s:\n%sprints\n%sbut the page has\n%s", name, m[1], &out, m[3])
			}
			return strings.TrimSuffix(block, m[3]+"```\n") + out.String() + "```\n"
		})
		if os.Getenv("WEIR_UPDATE") != "" {
			if err := os.WriteFile(name, []byte(updated), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	if ran < 8 {
		t.Errorf("only %d examples ran", ran)
	}
}
