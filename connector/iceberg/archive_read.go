package iceberg

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/internal/lake"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// archived reads an archive with the columns of a topic's table. A column that the archive lacks is null.
type archived struct {
	lake.Defined // of the stored types
	location     string
	declared     table.Schema
	// existing are the columns that the archive had when it was opened.
	existing map[string]bool
}

// openArchived implements the field OpenArchive of [connector.Driver].
func openArchived(ctx context.Context, of *connector.Archive, columns []table.Column) (_ connector.TableProvider, undecoded bool, _ error) {
	t, c, err := (&reading{name: of.Location}).load(ctx)
	if errors.Is(err, ErrNoTable) {
		return nil, false, fmt.Errorf("%w; the export has not created it yet, or it is on the disk of another machine", err)
	} else if err != nil {
		return nil, false, err
	}
	defer c.Close() // It was only read.
	if err := t.checkArchive(of.Source, false); err != nil {
		return nil, false, err
	}
	if _, err := t.archivedOffsets(); err != nil {
		return nil, false, err
	}
	a := &archived{location: of.Location, declared: table.Schema{Columns: columns}, existing: map[string]bool{}}
	for _, col := range columns {
		declared := col.Type
		col.Type = archivedType(col.Type)
		col.Optional = true
		if stored := t.schema().find(col.Name); stored != nil {
			a.existing[col.Name] = true
			if stored.Doc != docOf(declared) || !readableAs(stored.simple(), typeName(col.Type)) {
				return nil, false, fmt.Errorf("the column %q has the type %s in the Iceberg table %s, and cannot be read as %s",
					col.Name, cmp.Or(stored.Doc, stored.simple()), t.name, declared)
			}
		}
		a.Of.Columns = append(a.Of.Columns, col)
	}
	estimate := t.current().totals()
	a.Estimate = func() table.Statistics { return estimate }
	a.Read = a.readStored
	return a, t.schema().find(connector.ValueColumn) != nil, nil
}

func readableAs(stored, declared string) bool {
	return promotes(stored, declared) || stored == "timestamptz" && declared == "timestamp"
}

// totals returns the size of a snapshot, which may be nil. Writers may leave out the totals.
func (s *snapshot) totals() (estimate table.Statistics) {
	if s != nil {
		estimate.Rows, _ = strconv.ParseInt(s.Summary["total-records"], 10, 64)
		estimate.Bytes, _ = strconv.ParseInt(s.Summary["total-files-size"], 10, 64)
	}
	return estimate
}

func (a *archived) Schema() table.Schema { return a.declared }

func (a *archived) readStored(request table.ScanRequest, columns table.Schema, conditions []table.Condition) operator.Source[table.Chunk] {
	for i := range columns.Columns {
		columns.Columns[i].Optional = true
	}
	r := &reading{name: a.location, columns: columns, sql: true, others: a.Of.Names(),
		pushed: slices.DeleteFunc(conditions, func(c table.Condition) bool { return !a.existing[c.Column] })}
	return &source[table.Chunk]{r: r, parquet: a.Chunks(request)}
}

func (a *archived) typeOf(name string) table.Type {
	return a.declared.Columns[a.declared.Find(name)].Type
}

// Source pushes down the predicates before the first one that needs a value to be parsed.
func (a *archived) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	parsed := func(name string) bool { return archivedAsJSON(a.typeOf(name)) }
	pushed := slices.IndexFunc(r.Predicates, func(p table.Predicate) bool { return slices.ContainsFunc(p.Columns, parsed) })
	if pushed < 0 {
		pushed = len(r.Predicates)
	}
	rest := table.ScanRequest{Columns: r.Columns, Predicates: r.Predicates[pushed:]}
	read := rest.ColumnsRead()
	from := a.Defined.Source(table.ScanRequest{Columns: read, Predicates: r.Predicates[:pushed]})
	if !slices.ContainsFunc(read, parsed) {
		return from
	}
	type chunks = operator.Records[table.Chunk]
	return connector.Filtered(connector.Convert(from, func(*operator.ReaderContext) func(read, into *chunks) error {
		return func(stored, into *chunks) error {
			for _, c := range stored.Values {
				c.Columns = slices.Clone(c.Columns)
				for i, name := range read {
					if err := parseArchived(&c.Columns[i], a.typeOf(name), &c); err != nil {
						return fmt.Errorf("iceberg: the column %q of %s: %w", name, a.location, err)
					}
				}
				into.Values = append(into.Values, c)
			}
			return nil
		}
	}), rest)
}

// parseArchived converts a column of a chunk from its stored form.
func parseArchived(v *table.Vector, t table.Type, of *table.Chunk) error {
	if !archivedAsJSON(t) || t.Kind == table.JSON {
		return nil
	}
	parsed := table.NewVector(t.Kind.Store(), of.Rows)
	set := jsonrow.CastTo(t)
	for i := range of.Len() {
		if of.Chosen != nil {
			i = int(of.Chosen[i])
		}
		if v.Null(i) || v.Texts[i] == "" {
			continue
		}
		if err := set(&parsed, i, []byte(v.Texts[i])); err != nil {
			return err
		}
	}
	parsed.Nulls = v.Nulls
	*v = parsed
	return nil
}
