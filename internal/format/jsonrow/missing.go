package jsonrow

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"

	"github.com/weirflow/weir/obs"
)

// missingKind is the prefix of the kind of a remark about a column.
const missingKind = "missing column "

// RemarkMissing adds a remark to a source for each column that no object has had, which is usually misspelt. The remark is
// withdrawn for good when any reader of the source finds the key, even with the value null. Call it after each batch.
func (d *Decoder) RemarkMissing(source *obs.Operator, log *slog.Logger) {
	if !d.decoded || source == nil {
		return
	}
	for i := range d.fields {
		switch f := &d.fields[i]; {
		case f.found && f.Optional && !f.settled:
			f.settled = true
			source.Settle(missingKind + f.Name)
		case !f.found && !f.remarked:
			f.remarked = true
			text := fmt.Sprintf("no record read so far has a key for the column %q, which is therefore NULL; check its spelling", f.Name)
			if key := d.UnknownKey(); key != "" {
				text += fmt.Sprintf(" (the key %.40q matches no column)", key)
			}
			if source.Remark(missingKind+f.Name, text) {
				log.Info(text) // It is no warning yet, since the next batch may have the key.
			}
		}
	}
}

// MissingColumns returns the current remarks of [Decoder.RemarkMissing] in a job, sorted.
func MissingColumns(job *obs.Registry) (texts []string) {
	for _, o := range job.Operators() {
		for _, r := range o.Remarks.All() {
			if strings.HasPrefix(r.Kind, missingKind) {
				texts = append(texts, r.Text)
			}
		}
	}
	slices.Sort(texts)
	return slices.Compact(texts)
}
