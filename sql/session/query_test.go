package session

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

// rows keeps what a query gives, a text for each row.
type rows struct {
	columns []table.Column
	got     []string
}

func (r *rows) Begin(columns []table.Column) error { r.columns = columns; return nil }
func (r *rows) End() error                         { return nil }

func (r *rows) Rows(c *table.Chunk) error {
	for i := range c.Rows {
		var row []string
		for j := range c.Columns {
			value := "NULL"
			if v := &c.Columns[j]; !v.Null(i) {
				if value = visible(v.Text(r.columns[j].Type, i)); value == "" {
					value = "''"
				}
			}
			row = append(row, value)
		}
		r.got = append(r.got, strings.Join(row, "|"))
	}
	return nil
}

func ask(t *testing.T, text string, s Session) ([]string, error) {
	t.Helper()
	return s.ask(t, text)
}

func (n *Session) ask(t *testing.T, text string) ([]string, error) {
	t.Helper()
	all, err := parse.Parse(text)
	if err != nil {
		return nil, err
	}
	r := &rows{}
	for _, one := range all {
		if err := n.Run(t.Context(), one, r); err != nil {
			return nil, err
		}
	}
	return r.got, nil
}

// TestRows has the rows that DuckDB gives: testdata/expect.py writes them. They are the same without the planner's rules.
func TestRows(t *testing.T) {
	t.Chdir("testdata")
	plain := Session{Options: Options{Parallelism: 3}}
	plain.testing.plain, plain.testing.disk = true, true
	blocks(t, "queries.sql", func(t *testing.T, query string, want []string) {
		inOrder := regexp.MustCompile(`order by[^)]*$`).MatchString(query)
		for _, s := range []Session{{Options: Options{Parallelism: 1}}, plain} {
			got, err := ask(t, query, s)
			if err != nil {
				t.Errorf("%s\n%v", query, err)
				return
			}
			if !inOrder {
				slices.Sort(got)
			}
			if !slices.Equal(got, want) {
				t.Errorf("%s\nwith parallelism %d: %s", query, s.Parallelism, difference(got, want))
				return
			}
		}
	})
}

// TestPostgres has rows and errors as PostgreSQL gives them, where DuckDB differs.
func TestPostgres(t *testing.T) {
	t.Chdir("testdata")
	blocks(t, "postgres.sql", func(t *testing.T, query string, want []string) {
		got, err := ask(t, query, Session{Options: Options{Parallelism: 1}})
		if err != nil {
			got = []string{err.Error()}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s\n%s", query, difference(got, want))
		}
	})
}

// blocks calls f for each query of a file, and the rows behind it.
func blocks(t *testing.T, name string, f func(t *testing.T, query string, want []string)) {
	b, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	for block := range strings.SplitSeq(strings.TrimRight(string(b), "\n"), "\n\n") {
		query, result, _ := strings.Cut(block, "\n----")
		var want []string
		if result != "" && result != "\n" {
			want = strings.Split(result[1:], "\n")
		}
		f(t, query, want)
	}
}

func difference(got, want []string) string {
	for i := range max(len(got), len(want)) {
		at := func(s []string) string {
			if i < len(s) {
				return s[i]
			}
			return "nothing"
		}
		if at(got) != at(want) {
			return "row " + string(rune('0'+i%10)) + " is " + at(got) + "\nwant     " + at(want)
		}
	}
	return ""
}

// TestStopped ends queries whose one row gives more than anybody waits for, and pairs of which none is sent.
func TestStopped(t *testing.T) {
	for _, query := range []string{
		"select count(*) from generate_series(1, 1000000000000) n",
		"select count(*) from (select n from generate_series(1, 100000) n) a left join (select m from generate_series(1, 100000) m) b on n * m < 0",
	} {
		ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		all, err := parse.Parse(query)
		if err == nil {
			err = new(Session).Run(ctx, all[0], &rows{})
		}
		if !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%s: %v", query, err)
		}
		cancel()
	}
}

func TestPrint(t *testing.T) {
	query := "select n, s, d, f from (values (1, 'a', 1.50, 0.5::double precision), (20, null, 2, 'NaN'), (3, 'x,\"y', 3, 1), (4, '', 4, 1)) v (n, s, d, f) order by n"
	all, err := parse.Parse(query)
	if err != nil {
		t.Fatal(err)
	}
	for format, want := range map[string]string{
		"table": "\n n  s        d    f\n--  ----  ----  ---\n 1  a     1.50  0.5\n 3  x,\"y     3    1\n 4           4    1\n20  NULL     2  NaN\n",
		"json":  "\n{\"n\":1,\"s\":\"a\",\"d\":1.50,\"f\":0.5}\n{\"n\":3,\"s\":\"x,\\\"y\",\"d\":3,\"f\":1}\n{\"n\":4,\"s\":\"\",\"d\":4,\"f\":1}\n{\"n\":20,\"s\":null,\"d\":2,\"f\":\"NaN\"}\n",
		"csv":   "\nn,s,d,f\n1,a,1.50,0.5\n3,\"x,\"\"y\",3,1\n4,\"\",4,1\n20,,2,NaN\n",
	} {
		var b bytes.Buffer
		if err := new(Session).Run(t.Context(), all[0], Print(&b, format)); err != nil {
			t.Fatal(err)
		}
		if got := "\n" + b.String(); got != want {
			t.Errorf("%s: %s\nwant %s", format, got, want)
		}
	}
}

// TestNexmark runs the texts that Flink runs in the benchmarks, as they are, and has the rows of DuckDB: testdata/nexmark.py writes how many there are, and
// the first ones.
func TestNexmark(t *testing.T) {
	views, err := os.ReadFile("testdata/nexmark.sql")
	if err != nil {
		t.Fatal(err)
	}
	t.Chdir("testdata")
	blocks(t, "nexmark.txt", func(t *testing.T, name string, want []string) {
		text, err := os.ReadFile("../../../bench/peers/flink/sql/" + name + ".sql")
		if err != nil {
			t.Fatal(err)
		}
		got, err := ask(t, string(views)+string(text), Session{Options: Options{Parallelism: 2}})
		if err != nil {
			t.Errorf("%s: %v", name, err)
			return
		}
		got = digest(got)
		if !slices.Equal(got, want) {
			t.Errorf("%s: %s", name, difference(got, want))
		}
	})
}

// digest is how many rows there are, and the first ones in their order, as testdata/nexmark.py writes them.
func digest(got []string) []string {
	pointed := regexp.MustCompile(`^-?\d+\.\d+$`)
	for i, row := range got {
		cells := strings.Split(row, "|")
		for j, c := range cells {
			if f, err := strconv.ParseFloat(c, 64); err == nil && pointed.MatchString(c) {
				cells[j] = strconv.FormatFloat(f, 'f', 6, 64)
			}
		}
		got[i] = strings.Join(cells, "|")
	}
	slices.Sort(got)
	return append([]string{fmt.Sprintf("%d rows", len(got))}, got[:min(6, len(got))]...)
}
