//go:build integration

package session

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// publicSuite returns a directory that scripts/sql/suites has fetched.
func publicSuite(t *testing.T, name string) string {
	if os.Getenv("WEIR_PUBLIC") == "" {
		t.Skip("WEIR_PUBLIC is not set; make sql-floors sets it")
	}
	return filepath.Join(os.Getenv("WEIR_PUBLIC"), name)
}

func TestPublicNestedParquet(t *testing.T) {
	files, results := publicSuite(t, "parquet/data"), t.TempDir()
	python(t, "testdata/nested_parquet.py", "list", files, results)
	list, err := os.ReadFile(results + "/list")
	names := strings.Fields(string(list))
	t.Log(names)
	if err != nil || len(names) < 10 {
		t.Fatalf("there are %d files with nested columns: %v", len(names), err)
	}
	for _, name := range names {
		gives(t, fmt.Sprintf("COPY '%s/%s' TO '%s/%[2]s.jsonl'", files, name, results))
	}
	python(t, "testdata/nested_parquet.py", "compare", files, results)
}

// rejectedORC has the examples that must fail, with a part of the error.
var rejectedORC = map[string]string{
	"zero.orc":        "has no file with rows",
	"version1999.orc": "the format version 19.99 is not supported",
	"sample1.orc":     "is encrypted",
	"sample2.orc":     "is encrypted",
	"acid5k.orc":      "Hive ACID",

	"missing_blob_stream_in_string_dict.orc":   "a stream is missing",
	"missing_length_stream_in_string_dict.orc": "a stream is missing",
	"negative_dict_entry_lengths.orc":          "a value has the length -",
	"stripe_footer_bad_column_encodings.orc":   "the footer of stripe 0",
	"orc_corrupt_zlib.orc":                     "cannot be decompressed",
}

// TestPublicORC compares the files of the Apache ORC project with pyarrow's reading of them.
func TestPublicORC(t *testing.T) {
	files, results := publicSuite(t, "orc"), t.TempDir()
	var paths []string
	for _, pattern := range []string{"examples/*.orc", "examples/*/*.orc", "java/*/src/test/resources/*.orc"} {
		found, _ := filepath.Glob(filepath.Join(files, pattern))
		paths = append(paths, found...)
	}
	if len(paths) < 50 {
		t.Fatalf("there are %d files", len(paths))
	}
	args := []string{"testdata/public_orc.py"}
	for i, path := range paths {
		result := fmt.Sprintf("%s/%d.jsonl", results, i)
		if strings.HasPrefix(filepath.Base(path), "demo-") { // Python would take minutes to parse their 2 million rows.
			result += ".parquet"
		}
		statement := fmt.Sprintf("COPY (SELECT * FROM read_orc('%s')) TO '%s'", path, result)
		if want := rejectedORC[filepath.Base(path)]; want != "" {
			gives(t, statement, "error: "+want)
		} else {
			gives(t, statement)
			args = append(args, path, result)
		}
	}
	python(t, args...)
	gives(t, "SELECT length(name) FROM '"+files+"/examples/encrypted/*.orc'", "13", "12") // It is not encrypted.
}

// unsupportedRecipes has the recipes that fail, with a part of the error.
var unsupportedRecipes = map[string]string{
	"01_python_udfs.md": "FUNCTION",
	"05_star_schema.md": "LEFT", // It has a semicolon in the middle of its query.
}

// TestCookbook runs the recipes of the Flink SQL Cookbook over generated streams. It changes only the options of their
// tables. It then compares each result with that of the batch operators, for which it stores the columns of the clock.
func TestCookbook(t *testing.T) {
	paths, _ := filepath.Glob(publicSuite(t, "cookbook/*/[0-9]*/*.md"))
	if len(paths) != 35 {
		t.Fatalf("there are %d recipes", len(paths))
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			page, err := os.ReadFile(path)
			if err == nil {
				err = checkRecipe(t, string(page))
			}
			if want := unsupportedRecipes[filepath.Base(path)]; (err != nil) != (want != "") || !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("the error is %v", err)
			}
		})
	}
}

var (
	recipeBlock   = regexp.MustCompile("(?is)```sql\\s+((?:--[^\n]*\\s+)*(?:CREATE|SELECT).*?)```")
	recipeOptions = regexp.MustCompile(`(?i)\bWITH\s*\((?:\s*'[^']*'\s*=\s*'(?:[^']|'')*'\s*,?|\s*--.*)+\s*\)`)
	recipeClock   = regexp.MustCompile("(?im)^(\\s*`?\\w+`?) +AS .*(?:PROCTIME\\(\\)|CURRENT_TIMESTAMP).*?(,?)\\s*$")
)

func checkRecipe(t *testing.T, page string) error {
	var definitions, queries string
	for _, block := range recipeBlock.FindAllStringSubmatch(page, -1) {
		sql := recipeOptions.ReplaceAllStringFunc(block[1], func(options string) string {
			name := cmp.Or(regexp.MustCompile("upsert-kafka|jdbc").FindString(options), "generated")
			return "WITH (connector = '" + name + "')"
		})
		if strings.Contains(sql, "CREATE") {
			definitions += regexp.MustCompile(`(?i)CREATE (TEMPORARY )?TABLE`).ReplaceAllString(sql, "$0 IF NOT EXISTS") + "\n;"
		} else if !strings.Contains(sql, "your_kafka_topic") { // That table is a placeholder.
			queries += sql + "\n;"
		}
	}
	if _, err := runRecipe(t, definitions+queries, true); err != nil || strings.Contains(page, "CURRENT_WATERMARK") {
		return err // The watermark has no counterpart in a batch.
	}
	stored := definitions
	if !strings.Contains(definitions+queries, "SYSTEM_TIME") {
		stored = recipeClock.ReplaceAllString(definitions, "$1 timestamptz"+iff(!strings.Contains(definitions, "WATERMARK"), ", WATERMARK FOR $1 AS $1")+"$2")
	}
	got, err := runRecipe(t, stored+queries, true)
	want, batchErr := runRecipe(t, stored+queries, false)
	if err = cmp.Or(err, batchErr); err == nil && (len(want) == 0 || !slices.Equal(got, want)) {
		return fmt.Errorf("the stream has %d rows, and the batch %d:\n%s", len(got), len(want), difference(got, want))
	}
	return err
}

func iff(condition bool, text string) string { return map[bool]string{true: text}[condition] }

// longFraction matches the digits of a float that depend on the order of operations.
var longFraction = regexp.MustCompile(`(\.\d{3})\d{4,}`)

// runRecipe returns the net results of all queries of a script, including those that it inserts.
func runRecipe(t *testing.T, script string, streaming bool) (results []string, _ error) {
	read := func(d *connector.Definition) (operator.Source[connector.Message], error) {
		source := slice.Of(generateMessages(d, script)...)
		if lookedUp := regexp.MustCompile("(?i)" + d.Name + ` FOR SYSTEM_TIME AS OF \S*proc`).MatchString(script); streaming && !lookedUp {
			return endingStream{source}, nil
		}
		return source, nil
	}
	s := Session{Options: Options{Parallelism: 2}}
	for _, name := range []string{"generated", "upsert-kafka", "jdbc"} {
		s.Drivers = append(s.Drivers, connector.Driver{Name: name, Upsert: name == "upsert-kafka", Takes: flow.Appends, Read: read,
			Write: func(d *connector.Definition) (operator.Sink[connector.Message], error) {
				d.Option("partition-by")
				return blackhole.New[connector.Message](), nil
			}})
	}
	statements, err := parse.Parse(script)
	for i := 0; i < len(statements) && err == nil; i++ {
		switch one := statements[i].(type) {
		case *parse.Insert:
			statements = append(statements, one.Query)
		case *parse.StatementSet:
			for _, insert := range one.Inserts {
				statements = append(statements, insert.Query)
			}
		}
		result := &total{}
		err = s.Run(t.Context(), statements[i], result)
		for _, row := range result.left() {
			results = append(results, fmt.Sprint(i, ": ", longFraction.ReplaceAllString(row, "$1")))
		}
	}
	return results, err
}

// generateMessages returns rows in time order, whose strings include the words that a script compares with.
func generateMessages(d *connector.Definition, script string) (all []connector.Message) {
	r, words := rand.New(rand.NewPCG(1, uint64(len(d.Name)))), []string{"200", "404", "a/b"}
	for _, m := range regexp.MustCompile(`'(\w{3,})'`).FindAllStringSubmatch(script, -1) {
		words = append(words, m[1])
	}
	for i := range 400 {
		row := map[string]any{}
		for _, c := range d.Schema.Columns {
			switch k, word := c.Type.Kind, words[r.IntN(1+r.IntN(len(words)))]; {
			case strings.Contains(c.Name, "timezone"):
				row[c.Name] = "Europe/Berlin"
			case k == table.Text:
				row[c.Name] = word
			case k == table.Array:
				row[c.Name] = []string{word, words[0]}
			case k == table.Timestamp || k == table.Instant:
				row[c.Name] = time.Unix(1_700_000_000+3*int64(i), 0).UTC()
			default:
				row[c.Name] = r.IntN(40)
			}
		}
		value, _ := json.Marshal(row)
		all = append(all, connector.Message{Key: value, Value: value, Time: flow.MinTime})
	}
	return all
}
