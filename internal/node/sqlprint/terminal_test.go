package sqlprint

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/weirflow/weir/table"
)

func TestTerminalGetsNoControlCharacters(t *testing.T) {
	const controls = "\x1b\u009b\u202e\x7f"
	for _, format := range Formats {
		var b strings.Builder
		to := PrintEscaped(&b, format)
		err := errors.Join(to.Begin([]table.Column{{Name: controls, Type: table.Text.Of()}}),
			to.Rows(&table.Chunk{Rows: 1, Columns: []table.Vector{{Texts: []string{controls}}}}), to.End())
		if err != nil || strings.ContainsAny(b.String(), controls) || strings.Count(b.String(), `\u202e`) != 2 {
			t.Errorf("%s: %q, %v", format, b.String(), err)
		}
	}
}

func TestBarLeavesOutputIntact(t *testing.T) {
	var b strings.Builder
	bar := &Bar{To: &b}
	bar.Set(0.5)
	fmt.Fprint(bar.Above(&b), "half a ")
	bar.Set(0.6)
	fmt.Fprintln(bar.Above(&b), "line")
	bar.Set(1)
	if !strings.HasSuffix(b.String(), "] 50% read\r\x1b[Khalf a line\n") {
		t.Errorf("the output is %q", b.String())
	}
}
