package file

import (
	"cmp"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/table"
)

// LayoutSink writes files of a [MixedTable] in Parquet or text, with the given columns. It is for this module's Hive
// connector. from has the index of each column in a row, or -1 for NULL. directory returns the relative path of a row's
// partition, which must be safe to use as it is.
func LayoutSink(dir string, l *Layout, columns []table.Column, from []int, directory func(connector.Row) string) *Sink[connector.Row] {
	s := newSink[connector.Row](l.Format, dir+l.Parameters, ".txt", sinkSettings{sql: true, verbatim: true})
	s.texts = nil
	s.partition = directory
	if l.Format == "parquet" {
		s.suffix, s.err = ".parquet", cmp.Or(s.err, parquetRowSink(s, columns, true))
	} else {
		s.encoder = func(w io.Writer) (encoder[connector.Row], error) {
			return &delimitedRows{lineBuffer: newLineBuffer(w), format: &l.Text, columns: columns}, nil
		}
	}
	begin := s.encoder
	s.encoder = func(w io.Writer) (encoder[connector.Row], error) {
		e, err := begin(w)
		return &projectingEncoder{encoder: e, stored: from}, err
	}
	return s
}

// delimitedRows writes [Delimited] text. Its nested columns must be NULL.
type delimitedRows struct {
	lineBuffer
	format      *Delimited
	columns     []table.Column
	line, value []byte
}

func (e *delimitedRows) encode(row *connector.Row) (err error) {
	e.line = e.line[:0]
	for i, v := range *row {
		if c := &e.columns[i]; v.Null {
			e.line = append(e.line, e.format.Null...)
		} else if err = checkText(c, v.Text); err != nil {
			return err
		} else if e.line, err = e.format.appendField(e.line, c.Type, e.text(c.Type, v)); err != nil {
			return fmt.Errorf("the value %.40q of the column %q %w, or store the table as Parquet", e.text(c.Type, v), c.Name, err)
		}
		e.line = append(e.line, e.format.Separators[0])
	}
	e.line[len(e.line)-1] = '\n'
	_, err = e.Write(e.line)
	return err
}

// text formats a value. The result is valid until the next call.
func (e *delimitedRows) text(t table.Type, v connector.Value) string {
	const clock = "2006-01-02 15:04:05.999999"
	switch t.Kind {
	case table.Bytes:
		return v.Text
	case table.Int16, table.Int32, table.Int64:
		e.value = strconv.AppendInt(e.value[:0], v.Integer, 10)
	case table.Timestamp:
		e.value = time.UnixMicro(v.Integer).UTC().AppendFormat(e.value[:0], clock)
	case table.Instant:
		e.value = time.UnixMicro(v.Integer).UTC().AppendFormat(e.value[:0], clock+" MST")
	default:
		return valueText(t, v)
	}
	return stringOf(e.value)
}
