package iceberg

import (
	"encoding/binary"
	"strings"
	"unsafe"

	"github.com/weirflow/weir/internal/format/parquet"
	"github.com/weirflow/weir/table"
)

// archivedAsJSON reports whether an archive has the values of a type as strings in JSON.
func archivedAsJSON(t table.Type) bool { return typeName(t) == "" }

// docOf returns the comment of a column, which distinguishes JSON from other strings.
func docOf(t table.Type) string {
	if archivedAsJSON(t) {
		return "JSON"
	}
	return ""
}

func archivedType(t table.Type) table.Type {
	if archivedAsJSON(t) {
		return table.Text.Of()
	}
	return t
}

// writeVector writes n values of a type that can be promoted to that of the column. A nil vector has only nulls.
func writeVector(w *parquet.ColumnWriter, as *parquet.Schema, t table.Type, v *table.Vector, n int) (err error) {
	var scratch []byte
	asJSON := archivedAsJSON(t)
	for i := 0; i < n && err == nil; i++ {
		switch {
		case v == nil || v.Null(i):
			err = w.Null()
		case asJSON:
			if scratch, err = v.AppendJSON(scratch[:0], t, i); err == nil {
				err = w.Text(unsafe.String(unsafe.SliceData(scratch), len(scratch)))
			}
		case t.Kind == table.Decimal:
			scratch, err = writeDecimal(w, as, v.Numbers[i], scratch[:0])
		case as.Physical == parquet.Bool:
			err = w.Bool(v.Bools[i])
		case as.Physical == parquet.Int32:
			err = w.Int32(int32(v.Integers[i]))
		case as.Physical == parquet.Int64:
			err = w.Int64(v.Integers[i])
		case as.Physical == parquet.Float:
			err = w.Float(float32(v.Floats[i]))
		case as.Physical == parquet.Double:
			err = w.Double(v.Floats[i])
		case t.Kind == table.Text:
			err = w.Text(strings.ToValidUTF8(v.Texts[i], "\uFFFD"))
		default:
			err = w.Text(v.Texts[i])
		}
	}
	return err
}

func writeDecimal(w *parquet.ColumnWriter, as *parquet.Schema, v table.Number, scratch []byte) ([]byte, error) {
	switch as.Physical {
	case parquet.Int32:
		return scratch, w.Int32(int32(v.Low))
	case parquet.Int64:
		return scratch, w.Int64(int64(v.Low))
	default:
		scratch = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(scratch, uint64(v.High)), v.Low)
		return scratch, w.Text(unsafe.String(&scratch[len(scratch)-as.Length], as.Length))
	}
}
