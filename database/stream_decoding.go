package database

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/connector/stream"
	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/streamref"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/table"
)

const (
	// streamConnector is the connector of the sources that can store offsets.
	streamConnector = "stream"
	// decodeBytes is the size of the records that are decoded at once. It is checked after every fetchRecords of them.
	decodeBytes  = 4 << 20
	fetchRecords = 16
)

// withStreamDriver returns the server's drivers after a change to that of streams.
func (s *Server) withStreamDriver(change func(*connector.Driver)) []connector.Driver {
	all := slices.Clone(s.o.Drivers)
	for i := range all {
		if all[i].Name == streamConnector {
			change(&all[i])
		}
	}
	return all
}

// decodingOptions returns the options of a source that affect the values of its rows.
func decodingOptions(o *metadata.Object) []metadata.Option {
	return slices.DeleteFunc(slices.Clone(o.Options), func(option metadata.Option) bool {
		return option.Key == stream.CopyRowsOption || strings.HasPrefix(option.Key, "scan.") ||
			slices.ContainsFunc(ingestionOptions, func(part string) bool { return strings.Contains(option.Key, part) })
	})
}

// checkDecodable returns the reason why a source must copy its rows, if there is one.
func (d *database) checkDecodable(ctx context.Context, o *metadata.Object) error {
	if copies, _ := connector.ParseBool(o.Option(stream.CopyRowsOption)); copies {
		return fmt.Errorf("it has the option %s", stream.CopyRowsOption)
	}
	options := decodingOptions(o)
	for _, option := range options {
		name := option.Key[strings.LastIndex(option.Key, ".")+1:]
		if slices.Contains([]string{"address", "credentials", "url", "schema-file"}, name) || strings.Contains(option.Value, "${") {
			return fmt.Errorf("its option %s refers to something that may change", option.Key)
		}
	}
	_, err := d.newRecordDecoder(ctx, o, &metadata.Decoding{Options: options}, nil)
	return err
}

// storedSchemas is a schema registry that has the responses of a [metadata.Decoding].
type storedSchemas map[string]string

// RoundTrip implements [http.RoundTripper].
func (s storedSchemas) RoundTrip(r *http.Request) (*http.Response, error) {
	body, found := s[r.URL.Path]
	response := &http.Response{StatusCode: http.StatusOK, Request: r, Body: io.NopCloser(strings.NewReader(body))}
	if !found {
		response.StatusCode = http.StatusNotFound
	}
	return response, nil
}

// recordDecoder converts the records of references into rows, as the job of their source has. It belongs to one goroutine.
type recordDecoder struct {
	cursor  *stream.Cursor
	headers bool
	scan    *format.Decoder
	// steps compute the columns, which are a subset of those of the layout.
	steps   []eval.ChunkFunc
	columns []int
	layout  *zset.Layout
	digest  *streamref.Digest

	messages []connector.Message
}

// newRecordDecoder returns a decoder of at least one column of a source, or of all if columns is nil. It sends no request.
func (d *database) newRecordDecoder(ctx context.Context, o *metadata.Object, decoding *metadata.Decoding, columns []int) (*recordDecoder, error) {
	stored := withPositions(o)
	all := stored.TableColumns()
	if columns == nil {
		columns = zset.All(len(all))
	}
	var wanted []table.Column
	for _, i := range columns {
		wanted = append(wanted, all[i])
	}
	r := &recordDecoder{cursor: d.server.holds.client.Cursor(streamOf(o), decoding.Stream), columns: columns, layout: layoutOf(o, stored),
		digest: streamref.NewDigest(logical.ColumnTypes(wanted))}
	then := *o
	then.Options = decoding.Options
	t, err := d.definitionOf(&then)
	if err != nil {
		return nil, err
	}
	addPositionColumns(t)
	t.Watermark = nil
	r.headers = slices.ContainsFunc(t.Columns, func(c parse.ColumnDefinition) bool { return c.From == "headers" })
	plan, err := d.planDecoding(ctx, o, t, decoding.Schemas, wanted)
	if err != nil {
		return nil, err
	}
	var steps []logical.Node
	input := plan.Sinks()[0].Inputs[0].From
	for ; input.Kind == physical.Project; input = input.Inputs[0].From {
		steps = append(steps, input.Node)
	}
	if scan, ok := input.Node.(*logical.Scan); ok {
		r.scan = session.MessageDecoder(context.WithoutCancel(ctx), scan) // The decoder may outlast a statement.
	}
	if r.scan == nil {
		return nil, errors.New("a row does not depend only on its record")
	}
	slices.Reverse(steps)
	r.steps, err = compileSteps(steps)
	return r, err
}

// planDecoding compiles the query of some columns of a source, whose definition is t.
func (d *database) planDecoding(ctx context.Context, o *metadata.Object, t *parse.CreateTable, schemas storedSchemas, columns []table.Column) (
	*physical.Plan, error,
) {
	drivers := d.server.withStreamDriver(func(driver *connector.Driver) {
		driver.Registry = func(*connector.Definition) (connector.Registry, error) {
			return connector.Registry{URLs: []string{"http://stored"}, Transport: schemas}, nil
		}
	})
	n, err := (&resolver{d: d, catalog: d.catalog(), detached: true, drivers: drivers}).session(o.TimeZone, 1, false)
	if err != nil {
		return nil, err
	}
	n.UseRevision(o.SQLRevision)
	n.UseDateOrder(o.DateOrder)
	if _, err := n.Define(ctx, t); err != nil {
		return nil, err
	}
	q := parse.SelectColumns(&parse.Table{Name: t.Name}, (&table.Schema{Columns: columns}).Names())
	bound, err := n.Bind(ctx, q)
	if err != nil {
		return nil, err
	} else if isVolatile(bound) {
		return nil, errors.New("a computed column is not deterministic")
	}
	return n.CompileMaterializations(ctx, []session.MaterializedQuery{{Query: q, Columns: columns}})
}

// blocks returns the verified rows of a reference, in which the other columns are NULL. The error wraps [stream.ErrGone] if the stream
// no longer has those rows.
func (r *recordDecoder) blocks(ctx context.Context, ref *streamref.Reference) (blocks []string, err error) {
	r.digest.Reset()
	for runs := slices.Clone(ref.Runs); len(runs) > 0; {
		runs, err = r.fetch(ctx, runs)
		if err != nil {
			return nil, err
		}
		c, err := r.decode()
		if err != nil {
			return nil, errOtherRecords(ref)
		}
		r.digest.Add(&c)
		blocks = r.appendBlocks(blocks, &c)
	}
	for i, column := range r.columns {
		if r.digest.Checksums[i] != ref.Checksums[column] {
			return nil, errOtherRecords(ref)
		}
	}
	return blocks, nil
}

func errOtherRecords(ref *streamref.Reference) error {
	return fmt.Errorf("%w: those that were read together with offset %d of partition %d now give other rows",
		stream.ErrGone, ref.Runs[0].Start, ref.Runs[0].Partition)
}

// fetch sets the messages to the first records of some runs, and returns what is left of these.
func (r *recordDecoder) fetch(ctx context.Context, runs []streamref.Run) (_ []streamref.Run, err error) {
	clear(r.messages)
	r.messages = r.messages[:0]
	for size := 0; len(runs) > 0 && size < decodeBytes && len(r.messages)+fetchRecords <= eval.RowsPerChunk; {
		run := &runs[0]
		first := len(r.messages)
		end := min(run.End, run.Start+fetchRecords)
		r.messages, err = r.cursor.Append(ctx, r.messages, run.Partition, run.Start, end, r.headers)
		if err != nil {
			return nil, err
		}
		for i := first; i < len(r.messages); i++ {
			size += len(r.messages[i].Key) + len(r.messages[i].Value)
		}
		run.Start = end
		if end == run.End {
			runs = runs[1:]
		}
	}
	return runs, nil
}

func (r *recordDecoder) decode() (table.Chunk, error) {
	c, err := r.scan.Decode(r.messages, func(operator.BadRecord) error { return operator.ErrBadRecord })
	for i := 0; i < len(r.steps) && err == nil; i++ {
		c, err = r.steps[i](&c)
	}
	return c, err
}

func (r *recordDecoder) appendBlocks(blocks []string, c *table.Chunk) []string {
	l := zset.Layout{Types: r.layout.Types[:slices.Max(r.columns)+1]}
	whole := &table.Chunk{Columns: slices.Repeat([]table.Vector{{Nulls: slices.Repeat([]bool{true}, c.Rows)}}, len(l.Types))}
	for i, column := range r.columns {
		whole.Columns[column] = c.Columns[i]
	}
	var block, row []byte
	for i := range c.Rows {
		row = l.AppendRow(row[:0], whole, i)
		block = zset.Entry{Weight: 1, Row: rowenc.Lent(row)}.Append(block)
		if len(block) >= zset.BlockSize || i == c.Rows-1 {
			blocks = append(blocks, string(block))
			block = block[:0]
		}
	}
	return blocks
}
