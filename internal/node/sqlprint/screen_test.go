package sqlprint

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/table"
)

// TestScreen checks that each frame replaces the previous one, is sorted, and fits the terminal.
func TestScreen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var b bytes.Buffer
		s := Screen(&b, func() (int, int) { return 11, 6 }).(*screen)
		end := s.Changing(nil)
		if err := s.Begin([]table.Column{{Name: "n", Type: table.Int64.Of()}, {Name: "page", Type: table.Text.Of()}}); err != nil {
			t.Fatal(err)
		}
		send := func(n int64, page string, gone bool) {
			if err := s.Rows(&table.Chunk{Rows: 1, Gone: []bool{gone}, Columns: []table.Vector{{Integers: []int64{n}}, {Texts: []string{page}}}}); err != nil {
				t.Fatal(err)
			}
		}
		send(10, "/a", false)
		send(9, "/\x1b[2J is long", false)
		time.Sleep(time.Second)
		send(10, "/a", true)
		send(11, "/a", false)
		send(12, "/b", false)
		end()
		if want := " n  page\n--  ------\n 9  /\\x1b[\n10  /a\n" + "\x1b[4F\x1b[J" + " n  page\n--  ------\n 9  /\\x1b[\n11  /a\nand 1 more\n"; b.String() != want {
			t.Errorf("got\n%q, want\n%q", b.String(), want)
		}
	})
}
