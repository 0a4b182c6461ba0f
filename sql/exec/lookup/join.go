package lookup

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/table"
)

// maxKeys is the number of rows for which one query is sent.
const maxKeys = 1024

type join struct {
	base.Operator[table.Chunk]
	node       *logical.TableLookup
	options    *Options
	keyColumns []string
	keyTypes   []table.Type
	client     connector.Lookup

	leftKeys, rightKeys []eval.Program
	project             eval.ChunkFunc
	residual            eval.ChunkFunc // or nil
	encoder             base.RecordEncoder

	partial     cache
	full        map[string]*entry
	fullExpires flow.Time
	read, bad   int64 // the records of the current query

	key     []byte
	entries []*entry // of the current rows
	// left and right are the candidates that are not yet emitted. In an outer join, those of a row end with one that is
	// padded, and that is emitted unless the row has matched.
	left    []int32
	right   *rowenc.Builder
	padded  []bool
	matched bool
}

func newJoin(n *logical.TableLookup, options *Options, keyColumns []string) (*join, error) {
	types := logical.ColumnTypes(n.Join().Right.Columns())
	keyTypes := logical.ExprTypes(n.LeftKeys)
	j := &join{node: n, options: options, keyColumns: keyColumns, keyTypes: keyTypes, right: rowenc.NewBuilder(types),
		encoder: base.NewRecordEncoder(types, keyTypes, base.DropNullKey), partial: cache{maxRows: options.MaxRows, maxBytes: options.MaxBytes}}
	var errs [4]error
	j.leftKeys, errs[0] = eval.CompileAll(n.LeftKeys)
	j.rightKeys, errs[1] = eval.CompileAll(n.RightKeys)
	j.project, errs[2] = eval.CompileProjection(n.Items)
	if n.Residual != nil {
		p, err := eval.CompilePredicate(n.Residual)
		j.residual = eval.Filter(p)
		errs[3] = err
	}
	return j, cmp.Or(errs[:]...)
}

func (j *join) Open(ctx *operator.Context) error {
	j.client = j.options.Open(&operator.ReaderContext{Context: ctx.Task.Context(), Job: ctx.Job, Operator: ctx.Operator, Name: ctx.Name,
		Parallelism: 1, Log: ctx.Log, Metrics: ctx.Metrics, Now: ctx.Task.Now, Bad: j.refuse}, (&table.Schema{Columns: j.node.Table.Columns()}).Names())
	return j.Operator.Open(ctx)
}

func (j *join) Close() error {
	if j.client != nil {
		_ = j.client.Close() // It has only read.
	}
	return nil
}

func (j *join) Inlet(flow.Port) any { return j }

func (j *join) Receive(b *flow.Batch[table.Chunk]) error {
	for i := range b.Values {
		c := &b.Values[i]
		j.Count(c)
		key, err := eval.EvaluateAll(j.leftKeys, c)
		if err != nil {
			return err
		}
		for rows := range slices.Chunk(eval.Selection(c), maxKeys) {
			if err := j.find(key, rows); err != nil {
				return err
			}
			if err := j.emit(c, rows); err != nil {
				return err
			}
		}
	}
	return nil
}

// find sets the entries of some rows. An entry is nil if there is no match.
func (j *join) find(key []*table.Vector, rows []int32) error {
	now := j.Task.Now()
	if j.options.Full && now >= j.fullExpires {
		if !j.isCurrent() {
			j.full = map[string]*entry{}
			if err := j.fetch(nil, j.full); err != nil {
				return err
			}
		}
		j.fullExpires = j.expiry(j.Task.Now())
	}
	missing := map[string]*entry{}
	missingRows := []int(nil)
	for _, row := range rows {
		var e *entry
		j.key = rowenc.AppendKeys(append(j.key[:0], base.MatchingKey), j.keyTypes, key, int(row))
		switch {
		case slices.ContainsFunc(key, func(v *table.Vector) bool { return v.Null(int(row)) }):
		case j.options.Full:
			e = j.full[string(j.key)]
		default:
			if e = cmp.Or(j.partial.get(j.key, now), missing[string(j.key)]); e == nil {
				e = &entry{expires: j.expiry(now)}
				missingRows = append(missingRows, int(row))
				missing[string(j.key)] = e
			}
		}
		j.entries = append(j.entries, e)
	}
	if len(missing) == 0 {
		return nil
	}
	err := j.fetch(j.conditions(key, missingRows), missing)
	for k, e := range missing {
		if j.options.TTL > 0 && (e.count > 0 || j.options.CacheMissing) {
			j.partial.put(k, e)
		}
	}
	return err
}

func (j *join) expiry(now flow.Time) flow.Time {
	return now.Plus(flow.Time(j.options.TTL.Microseconds()))
}

// conditions returns conditions that hold for the table's rows with the keys of some input rows.
func (j *join) conditions(key []*table.Vector, rows []int) (all []table.Condition) {
	for i, column := range j.keyColumns {
		if column != "" {
			c := table.Condition{Column: column, Relation: table.IsOneOf}
			for _, row := range rows {
				c.Values = append(c.Values, key[i].Value(j.keyTypes[i], row))
			}
			all = append(all, c)
		}
	}
	return all
}

// emit joins some rows with their entries.
func (j *join) emit(c *table.Chunk, rows []int32) (err error) {
	width := len(j.right.Types)
	add := func(row int32, padded bool) {
		j.left, j.padded = append(j.left, row), append(j.padded, padded)
		j.right.Rows++
		if j.right.Rows == eval.RowsPerChunk {
			err = j.flush(c)
		}
	}
	for i, e := range j.entries {
		found := e != nil && e.count > 0
		if found {
			for rest, n := rowenc.Lent(e.rows), e.count; n > 0 && err == nil; n-- {
				rest = j.right.Read(rest, 0, width)
				add(rows[i], false)
			}
		}
		if j.node.Outer && (!found || j.residual != nil) && err == nil {
			j.right.Nulls(0, width)
			add(rows[i], true)
		}
	}
	clear(j.entries)
	j.entries = j.entries[:0]
	if err != nil || len(j.left) == 0 {
		return err
	}
	return j.flush(c)
}

func (j *join) flush(c *table.Chunk) (err error) {
	out := table.Chunk{Rows: len(j.left)}
	for i := range c.Columns {
		out.Columns = append(out.Columns, c.Columns[i].Pick(j.left))
	}
	out.Columns = append(out.Columns, j.right.Take().Columns...)
	if j.residual != nil {
		if out.Chosen, err = j.applyResidual(out); err != nil {
			return err
		}
	}
	j.left = j.left[:0]
	j.padded = j.padded[:0]
	return j.Send(out)
}

// applyResidual selects the candidates that are emitted.
func (j *join) applyResidual(candidates table.Chunk) ([]int32, error) {
	candidates.Chosen = slices.DeleteFunc(slices.Clone(eval.AllRows(candidates.Rows)), func(i int32) bool { return j.padded[i] })
	filtered, err := j.residual(&candidates)
	passed, emitted := eval.Selection(&filtered), []int32{}
	for i, padded := range j.padded {
		matches := len(passed) > 0 && int(passed[0]) == i
		if matches {
			passed = passed[1:]
		}
		if matches || padded && !j.matched {
			emitted = append(emitted, int32(i))
		}
		j.matched = (j.matched || matches) && !padded
	}
	return emitted, err
}
