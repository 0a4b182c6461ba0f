//go:build integration

package cdcmodel

import (
	"encoding/csv"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirflow/weir/internal/test/program"
)

// destination is the target of a REPLICATE.
type destination struct {
	options string
	dir     string // of a lake
	// read returns the rows of a table, as by rowTexts.
	read func(table string) ([]string, error)
}

func (s *server) connector() string {
	if s.flavour == postgres {
		return "postgres"
	}
	return "mysql"
}

// rowTexts returns the sorted rows with the names of their columns, whose order does not matter. The first text has only the names.
func rowTexts(names []string, rows [][]string) []string {
	texts := []string{""}
	for _, row := range rows {
		values := make([]string, len(row))
		for i, v := range row {
			values[i] = names[i] + "=" + v
		}
		slices.Sort(values)
		texts = append(texts, strings.Join(values, " "))
	}
	slices.Sort(texts)
	texts[0] = "columns " + strings.Join(slices.Sorted(slices.Values(names)), " ")
	return texts
}

// withoutChildren omits the rows of inheritance children, but unlike ONLY not those of partitions.
const withoutChildren = " WHERE tableoid::regclass::text NOT LIKE 'child%'"

func (s *server) destination(t *testing.T) destination {
	c, schema := s.connect(t), "database()"
	only := ""
	if s.flavour == postgres {
		schema = "current_schema()"
		only = withoutChildren
	} else {
		c.do("SET NAMES utf8mb4")
	}
	return destination{options: fmt.Sprintf("connector = '%s', url = '%s'", s.connector(), &s.url), read: func(table string) ([]string, error) {
		columns, err := c.query("SELECT column_name FROM information_schema.columns WHERE table_schema = " + schema + " AND table_name = '" + table + "'")
		if err != nil {
			return nil, err
		}
		if len(columns) == 0 {
			return nil, fmt.Errorf("there is no table %s", table)
		}
		names := slices.Concat(columns...)
		rows, err := c.query("SELECT " + strings.Join(names, ", ") + " FROM " + table + only)
		return rowTexts(names, rows), err
	}}
}

// lakeDestination returns a directory, whose tables are read in a schema, which may be "".
func lakeDestination(t *testing.T, format, schema string) destination {
	dir := t.TempDir()
	weir := program.Path(t, "cmd/weir")
	type result struct {
		commits string
		rows    []string
	}
	last := map[string]result{} // Each query costs a process.
	return destination{options: fmt.Sprintf("connector = '%s', path = '%s'", format, dir), dir: dir, read: func(table string) ([]string, error) {
		path := filepath.Join(dir, schema, table)
		commits := listCommits(path)
		switch commits {
		case "":
			return nil, fmt.Errorf("there is no table %s", table)
		case last[table].commits:
			return slices.Clone(last[table].rows), nil
		}
		rows, err := queryRows(weir, fmt.Sprintf("CREATE TABLE t WITH (connector = '%s', path = '%s'); SELECT * FROM t", format, path))
		if err == nil {
			last[table] = result{commits, slices.Clone(rows)}
		}
		return rows, err
	}}
}

// listCommits returns a text that changes with each commit of a lake table.
func listCommits(path string) string {
	hint, _ := os.ReadFile(filepath.Join(path, "metadata", "version-hint.text")) // Only Iceberg has it.
	list := hint
	for _, folder := range []string{"metadata", "_delta_log"} {
		entries, _ := os.ReadDir(filepath.Join(path, folder)) // At most one of them exists.
		for _, e := range entries {
			if info, err := e.Info(); err == nil {
				list = fmt.Appendln(list, e.Name(), info.Size(), info.ModTime().UnixNano())
			}
		}
	}
	return string(list)
}

// queryRows runs a query in Weir, and returns its result as by rowTexts.
func queryRows(binary, sql string) ([]string, error) {
	var messages strings.Builder
	cmd := exec.Command(binary, "sql", "-o", "csv", "-e", sql)
	cmd.Stderr = &messages
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s", err, &messages)
	}
	rows, err := csv.NewReader(strings.NewReader(string(out))).ReadAll()
	if err != nil {
		return nil, err
	}
	return rowTexts(rows[0], rows[1:]), nil
}

// difference describes how a table of the destination differs from one of the source, or returns "".
func (d destination) difference(table string, source destination, sourceTable string) string {
	want, err := source.read(sourceTable)
	if err != nil {
		return "reading the source: " + err.Error()
	}
	got, err := d.read(table)
	if err != nil {
		return err.Error()
	}
	if slices.Equal(got, want) {
		return ""
	}
	at := 0
	for at < min(len(got), len(want)) && got[at] == want[at] {
		at++
	}
	return fmt.Sprintf("%s has %d rows, and the source has %d; they first differ in\n%.300q in the target and\n%.300q in the source",
		table, len(got)-1, len(want)-1, got[at:min(at+2, len(got))], want[at:min(at+2, len(want))])
}
