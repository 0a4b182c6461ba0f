package connector

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/txsink"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/engine/afterrestore"
	"github.com/weirflow/weir/operator"
)

// ErrReplaced is wrapped by a commit error when another run of the same job has started to write to the sink and has
// fenced this run.
var ErrReplaced = claim.ErrReplaced

// ErrUnknown is wrapped by a commit error when the commit marker is missing from the target, so that it is unknown
// whether the rows of the checkpoint were written.
var ErrUnknown = claim.ErrUnknown

// staged reads what writers have prepared.
type staged struct {
	ctx  *operator.CommitterContext
	form *rowForm
	// of and at are the epoch that is being written. An epoch may be written several times: refused is how many rows the target
	// has refused this time, and told how many of them the user knows of.
	of            claim.Origin
	at            claim.Mark
	refused, told int
}

// begin begins to write an epoch, maybe once more.
func (s *staged) begin(o claim.Origin, at claim.Mark) {
	if s.of != o || s.at != at {
		s.of = o
		s.at = at
		s.told = 0
	}
	s.refused = 0
}

// refuse hands over a row that the target refuses, unless that was done when the epoch was written before.
func (s *staged) refuse(bad operator.BadRecord) error {
	s.refused++
	if s.refused <= s.told {
		return nil
	}
	if err := s.ctx.Refuse(bad); err != nil {
		return err
	}
	s.told++
	return nil
}

// each calls do for runs of rows, in their order.
func (s *staged) each(ctx context.Context, parts []txsink.Part, do func(*flow.Rows) error) error {
	for _, part := range parts {
		var p prepared
		if err := unpack.Unmarshal(part.Data, &p); err != nil {
			return fmt.Errorf("cannot decode the pre-commit data: %w", err)
		}
		if len(p.Parts) > 0 {
			var rows flow.Rows
			if _, err := s.form.codec.DecodeValues(p.Parts, &rows.Values); err != nil {
				return fmt.Errorf("cannot decode the pre-commit data as %v: %w", s.form.row, err)
			}
			if err := do(&rows); err != nil {
				return err
			}
		}
		for _, f := range p.Files {
			if err := readStaged(ctx, s.ctx.Staging, f, s.form, do); err != nil {
				return err
			}
		}
	}
	return nil
}

// repeater is the job's side of an idempotent sink: what it has written may be written again.
type repeater struct {
	staged
	limits limits
	target target
}

func (c *repeater) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	if err := c.Recover(ctx, epoch); err != nil { // The commit of the restored checkpoint comes first.
		return err
	}
	shares, err := txsink.Shares([]operator.Committable{{Epoch: epoch, Prepared: data}})
	for _, s := range shares {
		if err == nil {
			err = c.deliver(ctx, s.Origin, s.Last(), s.Parts)
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", c.limits.kind, flow.During(fmt.Sprintf("committing checkpoint %d of %q", epoch, c.ctx.Name), err))
	}
	return nil
}

// Recover implements [operator.Recoverer]. It only stops a job that has been restored from a backup.
func (c *repeater) Recover(ctx context.Context, _ flow.Epoch) error {
	return afterrestore.CheckUnmarked(ctx, "the "+c.limits.kind+" target")
}

// Records implements [operator.Auditor].
func (*repeater) Records(data [][]byte) (int64, error) { return txsink.Records(data) }

func (c *repeater) deliver(ctx context.Context, o claim.Origin, at claim.Mark, parts []txsink.Part) error {
	d := newDelivery(ctx, c.limits, c.form, c.target.write)
	d.log = c.ctx.Log
	d.retries = uncounted{}
	d.name = func(lane, batch int) string {
		return fmt.Sprintf("%v/%d/%d/%d/%d", o, at.Attempt, at.Epoch, lane, batch)
	}
	defer d.close(c.ctx.Log)
	c.begin(o, at)
	err := c.each(ctx, parts, func(rows *flow.Rows) error { return c.tell(d, d.add(rows)) })
	if err != nil {
		return err
	}
	return c.tell(d, d.flush())
}

// tell hands over rows that the target has refused by now.
func (c *repeater) tell(d *delivery, err error) error {
	if err != nil {
		return err
	}
	for _, bad := range d.refused() {
		if err := c.refuse(bad); err != nil {
			return err
		}
	}
	return nil
}

// uncounted is for the job's side, which has no metrics.
type uncounted struct{}

func (uncounted) Add(int64) int64 { return 0 }

func (c *repeater) Close() error { return c.target.hangUp() }

func (f *rowForm) keyOf(rows *flow.Rows, i int) string {
	if f.key == nil {
		return ""
	}
	return f.key(f.layout.At(rows.Values.Data, i))
}

// Parts encodes the pre-commit data of a custom writer that stages the rows of a checkpoint itself, for example the
// names of the files that it has written next to the table. The writer returns the result from Prepare. records is the
// number of rows in the parts. Parts returns nil if there are no parts.
//
// [Committer] passes the parts to a transaction.
func Parts[P any](ctx *operator.WriterContext, parts []P, records int64) ([]byte, error) {
	if len(parts) == 0 {
		return nil, nil
	}
	c, err := codec.For[[]P]()
	if err != nil {
		return nil, err
	}
	return prepare(ctx, prepared{Records: records, Parts: c.AppendNamed(nil, &parts)})
}

// Committer creates the committer of a sink whose writers return [Parts]. It writes the parts of each checkpoint in one
// transaction, together with a commit marker. Only Kind, Begin and the limits of s are used.
func Committer[P any](ctx *operator.CommitterContext, s Sink[P]) (operator.Committer, error) {
	if s.Begin == nil {
		return nil, errors.New("connector: Committer requires Sink.Begin")
	}
	return s.Committer(ctx)
}
