package session

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/sql/parse"
)

// TestFileScripts runs the archives in testdata/scripts, each in a directory with its files.
func TestFileScripts(t *testing.T) {
	paths, _ := filepath.Glob("testdata/scripts/*.txtar")
	if len(paths) == 0 {
		t.Fatal("there are no scripts")
	}
	for _, path := range paths {
		archive, err := txtar.ParseFile(path)
		if err != nil {
			t.Fatal(err)
		}
		t.Run(filepath.Base(path), func(t *testing.T) {
			t.Chdir(t.TempDir())
			if err := txtar.Write(archive, "."); err != nil {
				t.Fatal(err)
			}
			runCases(t, string(archive.Comment))
		})
	}
}

// runCases runs cases that are separated by blank lines, each in a new session. After its SQL, a case has a line "> row"
// for each row in order, "~ text" for a part of each notice, and "! text" for a part of the error.
func runCases(t *testing.T, cases string, drivers ...connector.Driver) {
	t.Helper()
	for block := range strings.SplitSeq(strings.TrimSpace(cases), "\n\n") {
		var sql string
		want := map[string][]string{}
		for line := range strings.Lines(block) {
			if mark, text, _ := strings.Cut(strings.TrimSpace(line), " "); mark == ">" || mark == "~" || mark == "!" {
				want[mark] = append(want[mark], text)
			} else if mark != "#" {
				sql += line
			}
		}
		var notices, errs []string
		got, err := ask(t, sql, Session{Options: Options{Parallelism: 3, Drivers: drivers, Say: func(s string) { notices = append(notices, s) }}})
		if err != nil {
			errs = append(errs, err.Error())
		}
		if !slices.Equal(got, want[">"]) || !slices.EqualFunc(notices, want["~"], strings.Contains) || !slices.EqualFunc(errs, want["!"], strings.Contains) {
			t.Errorf("%s\nrows %q\nnotices %q\nerror %v", block, got, notices, err)
		}
	}
}

// TestAfterTheSample has values, keys and files that inference has not seen.
func TestAfterTheSample(t *testing.T) {
	t.Chdir(t.TempDir())
	late := func(header, usual, last string) []byte {
		return []byte(header + strings.Repeat(usual+"\n", 25_000) + last + "\n")
	}
	archive := &txtar.Archive{Files: []txtar.File{
		{Name: "key.jsonl", Data: late("", `{"id":1}`, `{"id":2,"error":"disk full"}`)},
		{Name: "fraction.csv", Data: late("v\n", "1", "1.5")},
		{Name: "floats.csv", Data: late("a,b,c,d\n", "0.5,0.5,0.5,0.5", "00501,1_000,0x1p4,9007199254740993")},
		{Name: "array.json", Data: late("[\n", "{\n \"id\": 1\n},", `{"id": 2}]`)},
		{Name: "latin.csv", Data: []byte("name,v\nM\xfcller,1\n")},
	}}
	for i := range 20 {
		text := fmt.Sprintf("id\n%d\n", i)
		if i == 1 {
			text = "id,extra\n1,x\n"
		}
		archive.Files = append(archive.Files, txtar.File{Name: fmt.Sprintf("many/%02d.csv", i), Data: []byte(text)})
	}
	if err := txtar.Write(archive, "."); err != nil {
		t.Fatal(err)
	}
	runCases(t, `
		SELECT * FROM 'key.jsonl' WHERE id = 2
		! key.jsonl:25001 has the key "error", which the sampled records lack: set sample_size = -1

		SELECT * FROM read_json('key.jsonl', sample_size = -1) WHERE id = 2
		> 2|disk full

		SELECT n FROM (SELECT *, row_number() OVER () n FROM read_json('key.jsonl', sample_size = -1, split_size = 4096)) t WHERE id = 2
		> 25001

		SELECT sum(id) FROM read_json('array.json', split_size = 4096)
		> 25002

		SELECT sum(v) FROM 'fraction.csv'
		! fraction.csv:25002: column "v": "1.5" is not an integer

		CREATE TABLE t (v double precision) WITH (connector = 'file', path = 'fraction.csv'); SELECT sum(v) FROM t
		> 25001.5

		SELECT sum(a) FROM 'floats.csv'
		! "00501" is not

		SELECT sum(b) FROM 'floats.csv'
		! "1_000" is not

		SELECT sum(c) FROM 'floats.csv'
		! "0x1p4" is not

		SELECT sum(d) FROM 'floats.csv'
		! "9007199254740993" has more digits

		SELECT * FROM 'many'
		! many/01.csv has the column "extra", which the sampled files lack: set union_by_name = true

		SELECT count(*), max(extra) FROM read_csv('many', union_by_name = true)
		> 20|x

		CREATE TABLE t (id int, extra text) WITH (connector = 'file', path = 'many'); SELECT count(*), max(extra) FROM t
		> 20|x

		SELECT array_agg(id) FROM (SELECT id FROM read_csv('many', union_by_name = true) LIMIT 4 OFFSET 7) t
		> {7,8,9,10}

		SELECT * FROM 'latin.csv'
		! encoding = 'windows-1252'

		SELECT * FROM read_csv('latin.csv', encoding = 'windows-1252')
		> Müller|1`)
}

func TestPreviewWritesNoFiles(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, text := range []string{"COPY (SELECT 1 a) TO 'out'", "CREATE TABLE t WITH (path = 'out', format = 'csv') AS SELECT 1 a"} {
		p, err := (&Session{}).Preview(t.Context(), text)
		if _, isQuery := p.Result.(*parse.Query); err != nil || !isQuery {
			t.Errorf("%s: the result is %T, %v", text, p.Result, err)
		}
		if _, err := (&Session{}).Preview(t.Context(), text+"; SELECT 1"); err == nil {
			t.Errorf("%s: it may precede the last statement", text)
		}
		if _, err := os.Stat("out"); err == nil {
			t.Errorf("%s has written", text)
		}
	}
}

func TestNestedFieldsAfterTheSample(t *testing.T) {
	t.Chdir(t.TempDir())
	for i := range 20 {
		runCases(t, fmt.Sprintf("COPY (SELECT ROW(%s) s) TO 'd/%02d.parquet'", cmp.Or(map[int]string{1: "1.5::float8"}[i], "1"), i))
	}
	runCases(t, `SELECT sum(s.f1) FROM 'd'
		! set union_by_name = true

		SELECT sum(s.f1) FROM read_parquet('d', union_by_name = true)
		> 20.5`)
}
