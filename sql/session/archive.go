package session

import (
	"context"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/hybrid"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/table"
)

const archiveOption = "scan.history"

// archivedTable reads the Iceberg table of a stream, and then the messages after the snapshot that it has read. It has
// both phases even if the stream has no such table, so that a job can resume after the export was enabled.
type archivedTable struct {
	messages *messageTable
	archive  *connector.Archive
	stored   connector.TableProvider // nil if the stream is not exported
	// names maps the table's columns to those of the archive.
	names map[string]string
	// undecoded indicates that the archive may have messages that the export has not decoded.
	undecoded bool
	// schemaless indicates a format without a registry. The export decodes none of its messages.
	schemaless bool
}

// archivedMetadata has the kinds that the column of each stored metadata may have.
var archivedMetadata = map[string][]table.Kind{
	connector.PartitionColumn: {table.Int32, table.Int64}, connector.OffsetColumn: {table.Int64}, connector.KeyColumn: {table.Bytes},
	connector.TimestampColumn: {table.Instant, table.Timestamp}, connector.HeadersColumn: {table.JSON},
}

// withArchive returns a table of messages, preceded by its archive if it asks for that.
func (n *Session) withArchive(ctx context.Context, t *parse.CreateTable, driver *connector.Driver, d *connector.Definition, opened connector.Table) (
	_ connector.Table, err error,
) {
	a := &archivedTable{}
	if a.messages, _ = opened.(*messageTable); a.messages == nil || driver.Archive == nil {
		return opened, nil
	}
	if a.archive, err = driver.Archive(ctx, d); a.archive == nil || err != nil {
		return opened, err
	}
	columns, err := a.mapColumns(t)
	if err != nil || a.archive.Location == "" {
		return a, err
	}
	reader := slices.IndexFunc(n.Drivers, func(d connector.Driver) bool { return d.OpenArchive != nil })
	if reader < 0 {
		return nil, invalidOption(archiveOption, "requires the connector iceberg, which this program lacks")
	}
	if a.stored, a.undecoded, err = n.Drivers[reader].OpenArchive(ctx, a.archive, columns); err != nil {
		return nil, parse.Errorf(t.Place, d.Name, "has a history that cannot be read: %v", err).
			Instead("to read only what the log retains, add /*+ OPTIONS('%s' = 'false') */ after the table's name", archiveOption)
	}
	return a, nil
}

// mapColumns returns the archive's columns. It rejects a table whose rows would differ between the archive and the log.
func (a *archivedTable) mapColumns(t *parse.CreateTable) (stored []table.Column, _ error) {
	if a.messages.mapping.Changes() != flow.Appends {
		return nil, invalidOption(archiveOption, "requires an append-only table")
	}
	a.schemaless = !strings.HasSuffix(formatName(t), "-confluent")
	for _, o := range t.Options {
		if o.Key == "key.fields" || strings.HasSuffix(o.Key, ".schema") && !a.schemaless || strings.HasSuffix(o.Key, ".schema-id") {
			return nil, invalidOption(o.Key, "does not apply to the Iceberg table; remove it, or remove '%s'", archiveOption)
		}
	}
	a.names = map[string]string{}
	has := func(name string) bool { return (&table.Schema{Columns: stored}).Find(name) >= 0 }
	for _, declared := range t.Columns {
		i := a.messages.schema.Find(declared.Name)
		if declared.As != nil || i < 0 {
			continue
		}
		c := a.messages.schema.Columns[i]
		name := c.Name
		if declared.From != "" {
			name = "_" + declared.From
		}
		binaryHeaders := name == connector.HeadersColumn && c.Type.IsMap() && c.Type.Shape.Value.Kind == table.Bytes
		switch {
		case declared.From != "" && (!slices.Contains(archivedMetadata[name], c.Type.Kind) || binaryHeaders || has(name)):
			return nil, parse.Errorf(declared.Place, declared.Name, "is metadata that the Iceberg table does not have in this form").
				Instead("use each of key bytea, partition integer, offset bigint, timestamp timestamptz and headers map<text, text> at most once")
		case !c.Optional:
			return nil, parse.Errorf(declared.Place, declared.Name, "cannot be NOT NULL or a key in a table with '%s'", archiveOption).
				Instead("remove the constraint")
		}
		a.names[c.Name], c.Name = name, name
		stored = append(stored, c)
	}
	for _, c := range undecodedColumns {
		if !has(c.Name) {
			stored = append(stored, c)
		}
	}
	return stored, nil
}

// undecodedColumns describe a message that the export could not decode.
var undecodedColumns = []table.Column{
	{Name: connector.ValueColumn, Type: table.Bytes.Of()},
	{Name: connector.PartitionColumn, Type: table.Int32.Of()}, {Name: connector.OffsetColumn, Type: table.Int64.Of()},
}

// Schema implements [connector.TableProvider].
func (a *archivedTable) Schema() table.Schema { return a.messages.schema }

// Properties implements [connector.TableProvider].
func (a *archivedTable) Properties() table.Properties {
	return connector.ProviderOf(a.messages).Properties()
}

// Statistics implements [connector.TableProvider].
func (a *archivedTable) Statistics(...string) table.Statistics {
	if a.stored == nil || a.Properties().Unbounded {
		return table.Statistics{}
	}
	return a.stored.Statistics()
}

// Supports implements [connector.TableProvider].
func (*archivedTable) Supports(table.Predicate) table.Support { return table.Exact }

// Scan implements [connector.Table].
func (a *archivedTable) Scan(columns []string) operator.Source[table.Chunk] {
	return a.Source(table.ScanRequest{Columns: columns})
}

// Source implements [connector.TableProvider].
func (a *archivedTable) Source(r table.ScanRequest) operator.Source[table.Chunk] {
	s := hybrid.New(a.history(r), hybrid.After(func(_ context.Context, read table.Version) (operator.Source[table.Chunk], error) {
		tail := *a.messages
		tail.messages = a.archive.After(read)
		return connector.Filtered(tail.Scan(r.ColumnsRead()), r), nil
	}))
	if !a.Properties().Unbounded {
		s.Bounded()
	}
	return s
}

func (a *archivedTable) history(r table.ScanRequest) operator.Source[table.Chunk] {
	if a.stored == nil {
		return slice.Splits[table.Chunk]()
	}
	pushed := len(r.Predicates)
	if a.undecoded { // The fields of those rows are NULL in the archive.
		if i := slices.IndexFunc(r.Predicates, func(p table.Predicate) bool { return slices.ContainsFunc(p.Columns, a.isField) }); i >= 0 {
			pushed = i
		}
	}
	rest := table.ScanRequest{Columns: r.Columns, Predicates: r.Predicates[pushed:]}
	return connector.Filtered(a.decodedRows(table.ScanRequest{Columns: rest.ColumnsRead(), Predicates: r.Predicates[:pushed]}), rest)
}

func (a *archivedTable) isField(column string) bool { return archivedMetadata[a.names[column]] == nil }

func (a *archivedTable) storedNames(names []string) (stored []string) {
	for _, name := range names {
		stored = append(stored, a.names[name])
	}
	return stored
}

// decodedRows scans the archive, and decodes the rows that the export has not decoded as it does the messages of the log.
func (a *archivedTable) decodedRows(r table.ScanRequest) operator.Source[table.Chunk] {
	scan := table.ScanRequest{Columns: a.storedNames(r.Columns)}
	for _, p := range r.Predicates {
		p.Columns, p.Conditions = a.storedNames(p.Columns), slices.Clone(p.Conditions)
		for i := range p.Conditions {
			p.Conditions[i].Column = a.names[p.Conditions[i].Column]
		}
		scan.Predicates = append(scan.Predicates, p)
	}
	var at []int // of undecodedColumns
	for i, c := range undecodedColumns {
		if i == 0 || a.undecoded { // The first such row may have been exported since the table was opened.
			if !slices.Contains(scan.Columns, c.Name) {
				scan.Columns = append(scan.Columns, c.Name)
			}
			at = append(at, slices.Index(scan.Columns, c.Name))
		}
	}
	fields := slices.DeleteFunc(slices.Clone(r.Columns), func(name string) bool { return !a.isField(name) })
	type chunks = operator.Records[table.Chunk]
	return connector.Convert(a.stored.Source(scan), func(ctx *operator.ReaderContext) func(read, into *chunks) error {
		decoder := a.messages.decoder(ctx.Context, fields)
		return func(read, into *chunks) error {
			for _, c := range read.Values {
				messages, rows := a.takeUndecoded(&c, at)
				c.Columns = c.Columns[:len(r.Columns)]
				if a.schemaless {
					if err := a.rejectDecoded(ctx, c.Len()); err != nil {
						return err
					}
				} else if c.Len() > 0 {
					into.Values = append(into.Values, c)
				}
				if messages == nil {
					continue
				}
				decoded, err := decoder.Decode(messages, ctx.Bad)
				if err != nil {
					return err
				} else if decoded.Rows > 0 {
					into.Values = append(into.Values, a.withMetadata(decoded, r.Columns, &c, rows, decoder.Origins()))
				}
			}
			return nil
		}
	})
}

// rejectDecoded reports some messages of a schema registry as bad records, as the table's format does in the log.
func (a *archivedTable) rejectDecoded(ctx *operator.ReaderContext, n int) (err error) {
	for i := 0; i < n && err == nil; i++ {
		err = ctx.Bad(operator.BadRecord{Where: a.archive.Location, Reason: "it has the format of the schema registry", Time: flow.MinTime})
	}
	return err
}

// takeUndecoded removes the rows that have a raw value from the selection of a chunk, and returns them as messages.
func (a *archivedTable) takeUndecoded(c *table.Chunk, at []int) (messages []connector.Message, rows []int32) {
	values := &c.Columns[at[0]]
	if values.Nulls != nil && !slices.Contains(values.Nulls[:c.Rows], false) {
		return nil, nil
	}
	decoded := make([]int32, 0, c.Len())
	for row := range selectedRows(c) {
		if values.Null(row) {
			decoded = append(decoded, int32(row))
			continue
		}
		m := connector.Message{Value: append([]byte{}, values.Texts[row]...), Time: flow.MinTime}
		if len(at) > 1 {
			m.Topic = a.archive.Location
			m.Partition = int32(c.Columns[at[1]].Integers[row])
			m.Offset = c.Columns[at[2]].Integers[row]
		}
		messages = append(messages, m)
		rows = append(rows, int32(row))
	}
	c.Chosen = decoded
	return messages, rows
}

// withMetadata completes the decoded fields of some stored rows. origins has the index in rows of each decoded row.
func (a *archivedTable) withMetadata(fields table.Chunk, columns []string, stored *table.Chunk, rows, origins []int32) table.Chunk {
	picked := make([]int32, len(origins))
	for i, origin := range origins {
		picked[i] = rows[origin]
	}
	whole := table.Chunk{Rows: fields.Rows}
	for i, name := range columns {
		if a.isField(name) {
			whole.Columns, fields.Columns = append(whole.Columns, fields.Columns[0]), fields.Columns[1:]
		} else {
			whole.Columns = append(whole.Columns, stored.Columns[i].Pick(picked))
		}
	}
	return whole
}
