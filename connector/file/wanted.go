package file

import (
	"fmt"

	"github.com/weirflow/weir/flow/jsonvalue"
)

// wanted is a field that T has, and whether the split has it. An optional one may be missing from some files.
type wanted = jsonvalue.Field

// wants is implemented by cursors of formats that leave fields of T empty which a file lacks.
type wants interface{ wanted() []wanted }

// sampled is after how many records of a split it is looked which fields have come: a large file is not read to its end
// for nothing, and a field that fewer records have is rare.
const sampled = 10_000

// compare tells of the fields that T wants, and no record of the split had. It is called once for a split.
func (e *environment) compare(c wants, d *splitData, records int64, done bool) {
	in := fmt.Sprintf("none of %d records", records)
	if done && d.whole() {
		in = "no record"
	}
	others := ""
	if s, ok := c.(interface{ spare() []string }); ok && len(s.spare()) > 0 {
		others = "; no field matches the columns " + listed(s.spare())
	}
	for _, f := range c.wanted() {
		kind := "field " + f.Name
		switch {
		case f.Had && f.Optional:
			e.ctx.Metrics.Settle(kind)
		case f.Had:
		default:
			text := fmt.Sprintf("the field %q occurs in %s of %s, and is left empty%s", f.Name, in, d.Path, others)
			if !e.ctx.Metrics.Remark(kind, text) {
				continue
			}
			if f.Optional { // another file may have it; if none has, the summary says so
				e.ctx.Log.Info(text)
				continue
			}
			e.ctx.Log.Warn(text + ": is its name correct? A field may be missing if it is a pointer" + e.set.orTag)
		}
	}
}
