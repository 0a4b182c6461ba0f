package sdk

import (
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/operator"
)

// Change is a record of a changelog stream: a row, and whether it was inserted, updated or deleted. An update consists
// of two changes, the old row and the new row, or only of the new row if the source does not provide the old one.
type Change[T any] = flow.Change[T]

// ChangeKind is the type of a change to a row.
type ChangeKind = flow.ChangeKind

// The kinds of change.
const (
	Inserted    = flow.Inserted
	UpdatedFrom = flow.UpdatedFrom
	UpdatedTo   = flow.UpdatedTo
	Deleted     = flow.Deleted
)

// Changes converts an upsert stream to a changelog stream: it treats each record as the latest row of its key and emits
// the changes to the resulting table. Use it, for example, to write the results of [Aggregate] or [Reduce] to an upsert
// sink, or to aggregate them again. It stores the latest row of each key.
func Changes[K comparable, T any](k *Keyed[K, T], opts ...Option) *Stream[Change[T]] {
	key := k.key
	return addTable[K, T, T](k, "changes", false, opts, func() operator.Operator { return operator.NewTableOfRows(key) })
}

// Newest normalises a changelog stream. It stores the latest row of each key, adds the old row to each update and the
// complete row to each delete, and drops deletes of rows that do not exist. Use it with sources that emit incomplete
// changes, such as a database that logs only the key of the old row.
func Newest[K comparable, T any](k *Keyed[K, Change[T]], opts ...Option) *Stream[Change[T]] {
	key := k.key
	return addTable[K, Change[T], T](k, "newest", true, opts, func() operator.Operator { return operator.NewTable(key) })
}

func addTable[K comparable, In, T any](k *Keyed[K, In], kind string, passes bool, opts []Option, make func() operator.Operator) *Stream[Change[T]] {
	st, err := valueState[K, T](operator.TableState)
	return add[Change[T]](k.s.p, spec{kind: kind, inputs: []graph.Input{keyed(k, "in")}, opts: opts, changes: flow.Upserts, passes: passes,
		states: []graph.State{st}, errs: []error{k.err, err}, impl: sorted(make, 0, sorting(k))})
}

// Inserts converts an append-only stream to a changelog stream in which each record is an insert.
func Inserts[T any](s *Stream[T], opts ...Option) *Stream[Change[T]] {
	return add[Change[T]](s.p, spec{kind: "inserts", inputs: []graph.Input{input(s, "in")}, opts: opts, changes: flow.Appends,
		impl: impl(func() operator.Operator {
			return operator.NewFilterMap(func(in *T, out *Change[T]) bool { out.Row = *in; return true })
		})})
}

// Rows returns the inserted rows and the new versions of updated rows. Deletes and the old versions of updated rows are
// dropped.
func Rows[T any](s *Stream[Change[T]], opts ...Option) *Stream[T] {
	return add[T](s.p, spec{kind: "rows", inputs: []graph.Input{input(s, "in")}, opts: opts,
		impl: impl(func() operator.Operator {
			return operator.NewFilterMap(func(in *Change[T], out *T) bool { *out = in.Row; return in.Kind.There() })
		})})
}

// MapRows maps the rows of a changelog stream and preserves the kind of each change. f must not modify in. It must
// either set every field of out or return false to drop the change, so MapRows can also select one table's changes from
// a stream of several tables. f must be deterministic, because it is called again when the row is updated or deleted.
func MapRows[In, Out any](s *Stream[Change[In]], f func(in *In, out *Out) bool, opts ...Option) *Stream[Change[Out]] {
	return add[Change[Out]](s.p, spec{kind: "maprows", inputs: []graph.Input{input(s, "in")}, opts: opts, passes: true,
		errs: []error{notNil(f == nil, "the function of MapRows")},
		impl: impl(func() operator.Operator {
			return operator.NewFilterMap(func(in *Change[In], out *Change[Out]) bool { out.Kind = in.Kind; return f(&in.Row, &out.Row) })
		})})
}
