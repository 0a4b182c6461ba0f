//go:build integration

package pgwire

import (
	"context"
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/weirflow/weir/internal/test/kit/sqllogic"
)

// TestSuites sends the sqllogictest files in the folder WEIR_SUITES to a server, unchanged, so that their materialized views are real
// ones. Each file gets a new server. Package sqllogic explains the counts.
func TestSuites(t *testing.T) {
	dir := os.Getenv("WEIR_SUITES")
	if dir == "" {
		t.Skip("WEIR_SUITES names no folder: make sql-suites DIR=… WIRE=1")
	}
	var tally sqllogic.Tally
	for _, script := range must(sqllogic.Read(dir, true))(t) {
		t.Run(script.Path, func(t *testing.T) {
			if len(script.Missing) > 0 {
				t.Logf("the folder lacks these included files: %q", script.Missing)
			}
			c := connect(t, startServer(t, Options{}).url).PgConn()
			for _, r := range script.Records {
				rows, err := lastResult(t.Context(), c, r.Text)
				if c.IsClosed() {
					t.Fatalf("%s:%d: the connection is lost: %v", r.Path, r.Line, err)
				}
				if strings.Contains(r.Text, "${") { // A comparison of two such names could pass by accident.
					err = errors.New("the statement uses a variable that RisingWave's internal tables would set")
				}
				tally.Add(r, rows, err)
			}
		})
	}
	tally.Report(t)
}

// lastResult runs statements with the simple protocol, and returns the rows of the last.
func lastResult(ctx context.Context, c *pgconn.PgConn, text string) (rows [][]string, err error) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	results, err := c.Exec(ctx, text).ReadAll()
	if err != nil || len(results) == 0 {
		return nil, err
	}
	for _, row := range results[len(results)-1].Rows {
		cells := make([]string, len(row))
		for i, value := range row {
			cells[i] = string(value)
			if value == nil {
				cells[i] = "NULL"
			}
		}
		rows = append(rows, cells)
	}
	return rows, nil
}
