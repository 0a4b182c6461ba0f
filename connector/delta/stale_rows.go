package delta

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector/internal/claim"
	"github.com/weirflow/weir/connector/internal/resync"
	"github.com/weirflow/weir/flow"
)

// DeleteStaleRows declares that a [ChangeSink] is the only writer of its table. When the job starts from empty state, its first
// checkpoint then replaces the table's contents. By default the sink does so only for a new CDC snapshot, and only if the table has
// as many rows as the sink has left in it.
func DeleteStaleRows() SinkOption { return func(w *writing) { w.staleRows = resync.Delete } }

// KeepStaleRows declares that the table of a [ChangeSink] has other writers. The sink then deletes a row only when it receives its
// deletion, so rows that were deleted from the source before a new snapshot remain.
func KeepStaleRows() SinkOption { return func(w *writing) { w.staleRows = resync.Keep } }

// track returns the tracker of a changelog sink, once the log is open. It is nil if the job needs none.
func (c *committer) track() *resync.Tracker {
	if c.tracker == nil {
		job := *c.ctx
		job.Log = cmp.Or(job.Log, slog.New(slog.DiscardHandler))
		c.tracker = resync.NewTracker(resync.Target{Package: "delta", Table: c.log.at, Policy: c.w.staleRows, SQL: c.w.sql}, &job)
	}
	return c.tracker
}

// NeedsResync implements operator.Resyncer.
func (c *committer) NeedsResync() bool { return c.tracker.NeedsResync() }

func (c *committer) origin() claim.Origin {
	return claim.Origin{Job: string(c.ctx.Job), Operator: string(c.ctx.Operator)}
}

// records implements [resync.Database] with transaction identifiers; docs/format/file.md describes them. Table properties would be
// simpler, but a commit that changes one fails the concurrent transactions of all other writers.
type records struct {
	c   *committer
	s   *state
	set map[string]int64
}

// recordFields complete the ids of the identifiers that hold a [resync.Record].
var recordFields = [...]string{"/rows", "/epoch", "/since", "/suspect"}

func recordID(name claim.Origin) string { return "weir-rows/" + name.String() }

func (r *records) get(id string) (int64, bool) {
	if v, ok := r.set[id]; ok {
		return v, true
	}
	t, ok := r.s.txns[id]
	return t.Version, ok
}

func (r *records) put(id string, v int64) {
	if r.set == nil {
		r.set = map[string]int64{}
	}
	r.set[id] = v
}

func (r *records) Record(_ context.Context, name claim.Origin) (text string, _ error) {
	id := recordID(name)
	var n [len(recordFields)]int64
	found := false
	for i, field := range recordFields {
		var ok bool
		n[i], ok = r.get(id + field)
		found = found || ok
	}
	if found {
		return resync.Record{Rows: n[0], Epoch: flow.Epoch(n[1]), Since: flow.Time(n[2]), Suspect: n[3] != 0}.String(), nil
	}
	latest := int64(-1)
	for _, app := range slices.AppendSeq(slices.Collect(maps.Keys(r.s.txns)), maps.Keys(r.set)) {
		if rest, ok := strings.CutPrefix(app, id+"="); ok {
			if v, _ := r.get(app); v > latest {
				text = rest
				latest = v
			}
		}
	}
	return text, nil
}

func (r *records) SetRecord(ctx context.Context, name claim.Origin, text string) error {
	if was, err := r.Record(ctx, name); was == text || err != nil {
		return err
	}
	record, ok := resync.ParseRecord(text)
	if !ok { // It is a link, which changes only when the job gets a new id.
		r.put(recordID(name)+"="+text, r.s.Version+1)
		return nil
	}
	n := [len(recordFields)]int64{max(record.Rows, 0), int64(record.Epoch), int64(record.Since)}
	if record.Suspect {
		n[3] = 1
	}
	for i, field := range recordFields {
		if was, ok := r.get(recordID(name) + field); !ok || was != n[i] {
			r.put(recordID(name)+field, n[i])
		}
	}
	return nil
}

func (r *records) MarkedEpoch(_ context.Context, o claim.Origin) (flow.Epoch, error) {
	return flow.Epoch(r.s.txns[appID(flow.JobID(o.Job), flow.OperatorID(o.Operator))].Version), nil
}

func (r *records) HasRows(context.Context) (bool, error) { return len(r.s.files) > 0, nil }

// actions returns the identifiers that have changed.
func (r *records) actions() (all []action) {
	for _, id := range slices.Sorted(maps.Keys(r.set)) {
		all = append(all, setTxn(id, r.set[id]))
	}
	return all
}

// forgetRows returns the actions by which a commit that removes all rows resets the counts of the table's sinks.
func forgetRows(s *state) (all []action) {
	for _, id := range slices.Sorted(maps.Keys(s.txns)) {
		if strings.HasPrefix(id, "weir-rows/") && strings.HasSuffix(id, recordFields[0]) && s.txns[id].Version != 0 {
			all = append(all, setTxn(id, 0))
		}
	}
	return all
}
