package pages

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// searches maps each page under docs/ to the terms that someone who knows Flink, Kafka or PostgreSQL searches for to
// find it.
var searches = map[string][]string{
	"guide/alerting.md":          {"alert"},
	"guide/browser.md":           {"web UI", "flame graph"},
	"guide/cdc-sql.md":           {"replica identity", "metadata column"},
	"guide/changes.md":           {"change data capture", "changelog", "retraction", "upsert", "append-only"},
	"guide/checkpoints.md":       {"checkpoint interval", "in-flight", "unaligned checkpoint"},
	"guide/cluster-security.md":  {"mTLS", "permission"},
	"guide/cluster.md":           {"rolling upgrade"},
	"guide/coming-from-flink.md": {"schema registry", "Debezium", "materialized view"},
	"guide/connectors.md":        {"backfill"},
	"guide/delta.md":             {"time travel"},
	"guide/files.md":             {"pushdown", "schema inference"},
	"guide/hive.md":              {"partition pruning", "temporal join"},
	"guide/hosts.md":             {"high availability", "quorum"},
	"guide/http-api.md":          {"REST API"},
	"guide/hudi.md":              {"incremental query", "read-optimized"},
	"guide/iceberg.md":           {"time travel", "compaction"},
	"guide/kafka.md":             {"tombstone"},
	"guide/lookups.md":           {"queryable state"},
	"guide/modes.md":             {"unbounded"},
	"guide/mysql.md":             {"CDC", "upsert"},
	"guide/observability.md":     {"consumer lag"},
	"guide/postgres.md":          {"CDC", "upsert"},
	"guide/schedules.md":         {"cron"},
	"guide/sdk.md":               {"deduplication"},
	"guide/small-tables.md":      {"side input", "broadcast join"},
	"guide/sql-in-go.md":         {"UDF", "subquery", "window function", "case-insensitive"},
	"guide/state.md":             {"TTL", "schema evolution"},
	"guide/troubleshooting.md":   {"hot key", "throughput"},
	"../README.md":               {"CDC"},
}

// paraphrases maps phrases that the manual must not use to the standard terms that replace them.
var paraphrases = map[string]string{
	`(taken|takes?) back`:               "retracted",
	`with(out)? an end`:                 "bounded or unbounded",
	`endless`:                           "unbounded",
	`(go|goes|going|went|gone) on from`: "resume from",
	`anew`:                              "from scratch, or again",
	`under way|on (its|their) way`:      "in flight",
	`(un)?packed`:                       "compressed or serialised",
	`the books`:                         "record counts",
	`(lost|n?or) doubled`:               "duplicated",
	`look-ups?`:                         "lookup, or queryable state",
	`numbers with a point`:              "floating-point numbers",
	`blanks`:                            "whitespace",
	`sealed`:                            "encrypted",
	`passe[sd] over`:                    "ignored",
	`rights`:                            "permissions or privileges",
	`texts`:                             "strings or queries",
}

// phrase matches a pattern as whole words in any case, also where a line break separates the words.
func phrase(pattern string) *regexp.Regexp {
	return regexp.MustCompile(`(?i)\b(?:` + strings.ReplaceAll(pattern, " ", `\s+`) + `)\b`)
}

// identifiers matches inline code that is a single name, such as an option, whose spelling the API determines.
var identifiers = regexp.MustCompile("`[\\w.]+`")

// paraphrased returns a complaint for each paraphrase in a page.
func paraphrased(page string) (found []string) {
	page = identifiers.ReplaceAllString(page, "`")
	for pattern, term := range paraphrases {
		for _, words := range phrase(pattern).FindAllString(page, -1) {
			found = append(found, `"`+strings.Join(strings.Fields(words), " ")+`": write `+term)
		}
	}
	slices.Sort(found)
	return found
}

// TestSearches checks that a search for a standard term finds the page on that subject.
func TestSearches(t *testing.T) {
	for page, terms := range searches {
		text, err := os.ReadFile(filepath.Join(root, "docs", page))
		if err != nil {
			t.Error(err)
			continue
		}
		// A term in a link's target is invisible to the reader.
		visible := links.ReplaceAll(text, []byte("]"))
		for _, term := range terms {
			if !phrase(regexp.QuoteMeta(term) + "s?").Match(visible) {
				t.Errorf("a search for %q does not find %s", term, page)
			}
		}
	}
}

// TestWording checks that the manual uses standard terms, including in the messages that it quotes.
func TestWording(t *testing.T) {
	examples, err := filepath.Glob(filepath.Join(root, "examples/*/README.md"))
	if err != nil || len(examples) == 0 {
		t.Fatalf("found no READMEs of examples: %v", err)
	}
	others := []string{filepath.Join(root, "CHANGELOG.md"), filepath.Join(root, "examples/README.md")}
	for _, file := range slices.Concat(manual(t), examples, others) {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		for _, complaint := range paraphrased(string(text)) {
			t.Errorf("%s: %s", file, complaint)
		}
	}
}

func TestParaphrased(t *testing.T) {
	got := paraphrased("Rows are Taken\nback. `Endless` renews the copyrights, and `begins anew` is a message.")
	want := []string{`"Taken back": write retracted`, `"anew": write from scratch, or again`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
