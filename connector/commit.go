package connector

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/flow/codec"
	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// staged reads what writers have prepared.
type staged struct {
	ctx  *operator.CommitterContext
	form *rowForm
	// of and at are the epoch that is being written. An epoch may be written several times: refused is how many rows the target
	// has refused this time, and told how many of them the user knows of.
	of            claim.Origin
	at            mark
	refused, told int
}

// begin begins to write an epoch, maybe once more.
func (s *staged) begin(o claim.Origin, at mark) {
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

func decodePrepared(data []byte) (p prepared, _ claim.Writer, _ error) {
	if err := unpack.Unmarshal(data, &p); err != nil {
		return p, claim.Writer{}, fmt.Errorf("cannot decode the pre-commit data: %w", err)
	}
	return p, claim.Writer{Origin: claim.Origin{Job: p.Job, Operator: p.Operator}, Attempt: p.Attempt, Subtask: p.Subtask}, nil
}

// decode groups what was prepared by whose it is, in the order of subtasks.
func (s *staged) decode(data [][]byte) (parts map[claim.Origin][]prepared, order []claim.Origin, err error) {
	parts = map[claim.Origin][]prepared{}
	for _, d := range data {
		p, w, err := decodePrepared(d)
		if err != nil {
			return nil, nil, err
		}
		o := w.Origin
		if parts[o] == nil {
			order = append(order, o)
		}
		parts[o] = append(parts[o], p)
	}
	for _, p := range parts {
		slices.SortStableFunc(p, func(a, b prepared) int { return cmp.Compare(a.Subtask, b.Subtask) })
	}
	return parts, order, nil
}

// Records counts the rows that were prepared; see operator.Auditor.
func (s *staged) Records(data [][]byte) (n int64, err error) {
	parts, _, err := s.decode(data)
	for _, of := range parts {
		for _, p := range of {
			n += p.Records
		}
	}
	return n, err
}

// each calls do for runs of rows, in their order.
func (s *staged) each(ctx context.Context, parts []prepared, do func(*flow.Rows) error) error {
	for _, p := range parts {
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

// newestOf is the mark of an epoch that the parts were prepared in.
func newestOf(epoch flow.Epoch, parts []prepared) mark {
	at := mark{Epoch: epoch}
	for _, p := range parts {
		at.Attempt = max(at.Attempt, p.Attempt)
	}
	return at
}

// repeater is the job's side of an idempotent sink: what it has written may be written again.
type repeater struct {
	staged
	limits limits
	target target
}

func (c *repeater) Commit(ctx context.Context, epoch flow.Epoch, data [][]byte) error {
	parts, order, err := c.decode(data)
	for _, o := range order {
		if err == nil {
			err = c.deliver(ctx, o, newestOf(epoch, parts[o]), parts[o])
		}
	}
	if err != nil {
		return commitError(c.limits.kind, epoch, c.ctx.Name, err)
	}
	return nil
}

func (c *repeater) deliver(ctx context.Context, o claim.Origin, at mark, parts []prepared) error {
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

// transaction is a [Transaction] of any rows.
type transaction struct {
	untypedTransaction
	write writeFunc
	// recover and apply are set if it applies a checkpoint as a whole; see package resync.
	recover func(context.Context, flow.Epoch) (bool, error)
	apply   func(context.Context, wholeCheckpoint) error
}

type untypedTransaction interface {
	Mark(ctx context.Context, name string) (string, error)
	SetMark(ctx context.Context, name, mark string) error
	Commit(ctx context.Context) error
	Rollback() error
}

// marker is the job's side of a sink whose target has transactions: each writes an epoch with a mark of it.
type marker struct {
	staged
	limits
	claim.Claim
	start       func(context.Context) (transaction, error)
	needsResync bool
}

var (
	_ operator.Recoverer       = (*marker)(nil)
	_ operator.AtomicCommitter = (*marker)(nil)
	_ operator.Resyncer        = (*marker)(nil)
	_ claim.Sharer             = (*marker)(nil)
	_ operator.Auditor         = (*marker)(nil)
	_ operator.Auditor         = (*repeater)(nil)
)

func newMarker(ctx *operator.CommitterContext, form *rowForm, l limits, begin func(context.Context) (transaction, error)) *marker {
	return &marker{staged: staged{ctx: ctx, form: form}, limits: l, start: begin,
		Claim: claim.Claim{Own: claim.Origin{Job: string(ctx.Job), Operator: string(ctx.Operator)}, Attempt: ctx.Attempt, Run: strconv.FormatUint(rand.Uint64(), 36)}}
}

// Recover takes over the sink, and sets the mark to the epoch that the job goes on from.
func (c *marker) Recover(ctx context.Context, restored flow.Epoch) error {
	return c.RecoverShared(ctx, alone{c}, restored)
}

// claim writes the marker that fences earlier runs. The marker must be locked.
func (c *marker) claim(ctx context.Context, tx transaction, restored flow.Epoch) (err error) {
	if tx.recover != nil {
		if c.needsResync, err = tx.recover(ctx, restored); err != nil {
			return err
		}
	}
	return c.set(ctx, tx, c.Own, mark{c.Attempt, restored, c.Run})
}

func (f *rowForm) keyOf(rows *flow.Rows, i int) string {
	if f.key == nil {
		return ""
	}
	return f.key(f.layout.At(rows.Values.Data, i))
}

func (c *marker) read(ctx context.Context, tx transaction, o claim.Origin) (mark, bool, error) {
	text, err := call(ctx, "Mark", c.timeout, func(ctx context.Context) (string, error) { return tx.Mark(ctx, o.String()) })
	if err != nil {
		return mark{}, false, fmt.Errorf("reading the commit marker: %w", err)
	}
	return parseMark(o.String(), text)
}

func (c *marker) set(ctx context.Context, tx transaction, o claim.Origin, m mark) error {
	if err := do(ctx, "SetMark", c.timeout, func(ctx context.Context) error { return tx.SetMark(ctx, o.String(), m.String()) }); err != nil {
		return fmt.Errorf("writing the commit marker: %w", err)
	}
	return nil
}

// tries is how often a transaction is tried. After that the engine tries on for a while, and then begins a new attempt.
const tries = 3

// try does something in a transaction. Whether that was committed when the answer is lost is for the next try to see, by the mark.
func (c *marker) try(ctx context.Context, start func(context.Context) (transaction, error), what func(context.Context) error) error {
	for t := (trouble{}); ; {
		err := c.transact(ctx, start, what)
		if err == nil || ctx.Err() != nil {
			return err
		}
		pause, more := t.pause(err, c.patience)
		if !more || t.tries == tries || errors.Is(err, ErrReplaced) || errors.Is(err, ErrUnknown) {
			return final(err)
		}
		c.ctx.Log.Warn(c.kind+": transaction failed, retrying", "sink", c.ctx.Name, "err", err, "try", t.tries)
		if retry.Sleep(ctx, pause) != nil {
			return context.Cause(ctx)
		}
	}
}

// final says of errors that only a person mends that no retry helps.
func final(err error) error {
	if errors.Is(err, ErrReplaced) || errors.Is(err, ErrUnknown) {
		return &flow.Failure{Domain: flow.DomainExternal, Cause: err}
	}
	return external(err)
}

func (c *marker) transact(ctx context.Context, start func(context.Context) (transaction, error), what func(context.Context) error) error {
	tx, end, err := begin(ctx, "Begin", c.timeout, start)
	defer end()
	if err != nil {
		return fmt.Errorf("beginning a transaction: %w", err)
	}
	if err = what(ctx); err == nil {
		if err = do(ctx, "Commit", c.timeout, tx.Commit); err == nil {
			return nil
		}
		err = fmt.Errorf("committing the transaction: %w", err)
	}
	back := tx.Rollback()
	if errors.Is(err, errDone) {
		return back
	}
	return err
}

func (*marker) Close() error { return nil }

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

// commitError adds the kind of a sink and the context to the error of a commit.
func commitError(kind string, epoch flow.Epoch, sink string, err error) error {
	return fmt.Errorf("%s: %w", kind, flow.During(fmt.Sprintf("committing checkpoint %d of %q", epoch, sink), err))
}
