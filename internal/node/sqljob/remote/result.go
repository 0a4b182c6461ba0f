package remote

import (
	"fmt"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/sql/session"
	"github.com/weirflow/weir/sql/session/host"
	"github.com/weirflow/weir/table"
)

// The limits of a chunk.
const (
	chunkRows  = 1024
	chunkBytes = 1 << 20
)

// knownTypes lists the types that are not shown as text: the OIDs of the type and of its arrays.
var knownTypes = []struct {
	kind       table.Kind
	oid, array uint32
}{
	{table.Bool, pgtype.BoolOID, pgtype.BoolArrayOID}, {table.Int16, pgtype.Int2OID, pgtype.Int2ArrayOID},
	{table.Int32, pgtype.Int4OID, pgtype.Int4ArrayOID}, {table.Int64, pgtype.Int8OID, pgtype.Int8ArrayOID},
	{table.Float32, pgtype.Float4OID, pgtype.Float4ArrayOID}, {table.Float64, pgtype.Float8OID, pgtype.Float8ArrayOID},
	{table.Decimal, pgtype.NumericOID, pgtype.NumericArrayOID}, {table.Text, pgtype.TextOID, pgtype.TextArrayOID},
	{table.Bytes, pgtype.ByteaOID, pgtype.ByteaArrayOID}, {table.UUID, pgtype.UUIDOID, pgtype.UUIDArrayOID},
	{table.Date, pgtype.DateOID, pgtype.DateArrayOID}, {table.TimeOfDay, pgtype.TimeOID, pgtype.TimeArrayOID},
	{table.Timestamp, pgtype.TimestampOID, pgtype.TimestampArrayOID}, {table.Instant, pgtype.TimestamptzOID, pgtype.TimestamptzArrayOID},
	{table.Interval, pgtype.IntervalOID, pgtype.IntervalArrayOID},
	{table.JSON, pgtype.JSONOID, pgtype.JSONArrayOID}, {table.JSON, pgtype.JSONBOID, pgtype.JSONBArrayOID},
}

func typeOf(oid uint32) table.Type {
	for _, t := range knownTypes {
		switch oid {
		case t.oid:
			return t.kind.Of()
		case t.array:
			return table.ArrayOf(t.kind.Of())
		}
	}
	return table.Text.Of()
}

// read passes one result to an output.
func (s *Session) read(r *pgconn.ResultReader, output func() session.Output, done func(tag string)) error {
	var columns []table.Column
	for _, f := range r.FieldDescriptions() {
		columns = append(columns, table.Column{Name: f.Name, Type: typeOf(f.DataTypeOID)})
	}
	if columns == nil {
		tag, err := r.Close()
		if err == nil && tag.String() != "" {
			done(tag.String())
		}
		return err
	}
	out := output()
	// The protocol does not say that a result is endless, but SUBSCRIBE has these columns.
	live := len(columns) >= 2 && columns[0].Name == "checkpoint" && columns[1].Name == "diff"
	if l, ok := out.(host.LiveOutput); ok && live {
		l.Live()
	}
	if err := out.Begin(columns); err != nil {
		return err
	}
	for {
		chunk, err := s.nextChunk(r, columns, live)
		if err != nil {
			return err
		} else if chunk.Rows == 0 {
			break
		} else if err := out.Rows(chunk); err != nil {
			return err
		}
	}
	if _, err := r.Close(); err != nil {
		return err
	}
	return out.End()
}

// nextChunk reads rows. For a live result it returns those that have arrived, without waiting for more.
func (s *Session) nextChunk(r *pgconn.ResultReader, columns []table.Column, live bool) (*table.Chunk, error) {
	c := &table.Chunk{Columns: make([]table.Vector, len(columns))}
	for size := 0; c.Rows < chunkRows && size < chunkBytes && r.NextRow(); {
		for i, value := range r.Values() {
			v, t := &c.Columns[i], columns[i].Type
			row := v.Grow(t.Kind.Store())
			size += len(value)
			if value == nil {
				v.SetNull(row, row+1)
			} else if err := v.SetText(t, row, string(value)); err != nil {
				return nil, fmt.Errorf("the column %q of the result: %w", columns[i].Name, err)
			}
		}
		c.Rows++
		if live && s.conn.Frontend().ReadBufferLen() == 0 {
			break
		}
	}
	for i := range c.Columns {
		c.Columns[i].Settle(c.Rows)
	}
	return c, nil
}
