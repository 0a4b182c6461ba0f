package database

import (
	"context"
	"errors"
	"slices"

	"github.com/weirflow/weir/database/internal/expired"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// historyLossParameter is the parameter by which a session accepts that a rebuild loses history.
const historyLossParameter = "allow_history_loss"

// setHistoryOptions copies the parameters of the session that apply to the backfill of a version.
func (c *Conn) setHistoryOptions(v *metadata.Version) {
	v.AllowHistoryLoss = c.settings.value(historyLossParameter) == "on"
	v.SkipsHistory = c.skipsHistory()
}

// pushHistory passes the expired rows of an input of a new version of an object to push. If some are gone, it fails if the object may
// have seen them and the version lacks the consent. Otherwise it returns a warning.
func (d *database) pushHistory(ctx context.Context, s *snapshot, o *metadata.Object, v *metadata.Version, input *metadata.Object,
	push blockFunc,
) (warning string, _ error) {
	if !s.hasExpiredRows(input) {
		return "", nil
	}
	summary, err := s.summaryOf(input)
	if err != nil {
		return "", err
	}
	required := o != nil && o.Ready && !v.AllowHistoryLoss &&
		slices.ContainsFunc(s.catalog.Upstream(o), func(seen *metadata.Object) bool { return seen.ID == input.ID })
	if v.SkipsHistory || required && summary.Partial {
		summary = &expired.Summary{Partial: true, Watermark: summary.Watermark}
	}
	rows := d.history(s, input, summary)
	defer rows.Close()
	l := layoutOf(input, &input.Version)
	var block, encoded []byte
	err = drain(ctx, rows, func(c *table.Chunk) error {
		block = block[:0]
		for row := range c.Rows {
			encoded = l.AppendRow(encoded[:0], c, row)
			block = zset.Entry{Weight: 1, Row: rowenc.Lent(encoded)}.Append(block)
		}
		return push(input.ID, string(block), flow.MinTime)
	})
	switch gone := errors.Is(err, errRowsGone); {
	case gone && required:
		return "", Errorf("55000", "rebuilding %s would lose %v", s.catalog.Describe(o), err).
			WithHint("to accept the loss, run SET %s = on first", historyLossParameter)
	case gone:
		warning = incompleteResult(err)
	case err != nil:
		return "", err
	}
	return warning, push(input.ID, "", summary.Watermark)
}

func incompleteResult(gone error) string { return "the result lacks " + gone.Error() }

// checkHistory returns the error with which the backfill of a new version of an object would refuse to lose history. It is for the
// statements that discard the object's state before that backfill.
func (r *resolver) checkHistory(o *metadata.Object, v *metadata.Version) (err error) {
	discard := func(metadata.ID, string, flow.Time) error { return nil }
	for i := 0; i < len(v.Inputs) && err == nil && !v.AllowHistoryLoss; i++ {
		_, err = r.d.pushHistory(r.ctx, r.snapshot, r.snapshot.catalog.Get(o.ID), v, r.catalog.Get(v.Inputs[i]), discard)
	}
	return err
}
