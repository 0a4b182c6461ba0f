package file

import (
	"fmt"
	"slices"
)

// unmatched tells of a file that has none of the fields of T, whose records all come out empty, and reports whether that is so.
func (e *environment) unmatched(c wants, d *splitData, records int64) bool {
	const kind = "no field"
	var names []string
	fields := c.wanted()
	for _, f := range fields {
		if f.Had {
			e.ctx.Metrics.Settle(kind) // one of those that the other files lack may be optional
			return false
		}
		names = append(names, f.Name)
	}
	if len(fields) == 0 {
		return false
	}
	text := fmt.Sprintf("%d records of %s have none of the fields %q, and are left empty", records, d.Path, names)
	if c, ok := c.(interface{ keys() []string }); ok {
		text += fmt.Sprintf("; they have %q", c.keys())
	}
	if e.ctx.Metrics.Remark(kind, text) {
		e.ctx.Log.Warn(text + ": are the field names correct?")
	}
	return true
}

// few bounds what is listed in a message.
func few(names []string) []string {
	slices.Sort(names)
	return names[:min(len(names), 20)]
}
