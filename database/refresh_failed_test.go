package database

import (
	"os"
	"path/filepath"
	"testing"
)

// TestFailedRefreshKeepsTheSource refreshes a source that has never been ready.
func TestFailedRefreshKeepsTheSource(t *testing.T) {
	path := filepath.Join(t.TempDir(), "numbers.csv")
	write := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	write("n\nseven\n")
	c := newTestServer(t, inMemory(t)).connect()
	c.exec("BEGIN; CREATE SOURCE numbers (n int) WITH (connector = 'file', format = 'csv', path = '" + path + "'); CREATE VIEW v AS TABLE numbers")
	c.fails("COMMIT", "22000", "seven")
	c.fails("REFRESH SOURCE numbers", "22000", "seven")
	write("n\n7\n")
	c.exec("REFRESH SOURCE numbers")
	c.want("TABLE v", "7")
}
