//go:build integration

package session

import (
	"context"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/kit/sqllogic"
	"github.com/weirflow/weir/sql/parse"
)

// TestSuites runs the sqllogictest files in the folder WEIR_SUITES, each in a session of its own. Package sqllogic explains the counts.
func TestSuites(t *testing.T) {
	dir := os.Getenv("WEIR_SUITES")
	if dir == "" {
		t.Skip("WEIR_SUITES names no folder: make sql-suites DIR=…")
	}
	scripts, err := sqllogic.Read(dir, false)
	if err != nil {
		t.Fatal(err)
	}
	var tally sqllogic.Tally
	for _, script := range scripts {
		s := &Session{Options: Options{Parallelism: 1}}
		for _, r := range script.Records {
			if !r.Auxiliary() {
				got, err := runRecord(t.Context(), s, r)
				tally.Add(r, got, err)
			}
		}
	}
	tally.Report(t)
}

// theirs makes a text of other engines one that means the same here.
func theirs(text string) string {
	text = regexp.MustCompile(`(?i)(create|drop) materialized view`).ReplaceAllString(text, "$1 view")
	text = regexp.MustCompile(`(?i)(drop (?:table|view)[^;]*?) cascade`).ReplaceAllString(text, "$1")
	return text
}

func runRecord(ctx context.Context, s *Session, r *sqllogic.Record) (result [][]string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	got := &rows{}
	all, err := parse.Parse(theirs(r.Text))
	for _, one := range all {
		if err == nil {
			got.got = nil
			err = s.Run(ctx, one, got)
		}
	}
	for _, row := range got.got {
		cells := strings.Split(row, "|")
		for i, c := range cells {
			if c == "''" {
				cells[i] = ""
			}
		}
		result = append(result, cells)
	}
	return result, err
}
