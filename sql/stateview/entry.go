package stateview

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/internal/format/jsonrow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/state/rows"
	"github.com/weirflow/weir/table"
)

// Entry decodes a stored entry. The fields of the result that have no columns are nil.
func (l *Layout) Entry(key, part, value []byte) (e api.StateEntry, err error) {
	defer func() { // Package rowenc trusts its input, and these bytes may come from a damaged file.
		if r := recover(); r != nil {
			err = fmt.Errorf("the entry does not match the columns of its state: %v", r)
		}
	}()
	encoded, err := stringOf(key)
	if err == nil {
		e.Key, err = l.decodeKey(encoded)
	}
	if err != nil {
		return e, err
	}
	switch l.Form {
	case "":
	case Counted:
		if encoded, err = stringOf(part); err == nil {
			e.MapKey, err = l.decodeRow(l.unwrap(encoded))
		}
	case Indexed:
		err = l.decodeIndexed(&e, part, value)
	case Rows:
		var rows []string
		if err = unpack.Unmarshal(value, &rows); err == nil {
			e.Value, err = l.decodeRows(rows)
		}
	default:
		if encoded, err = stringOf(value); err == nil {
			e.Value, err = l.decodeValue(encoded)
		}
	}
	return e, err
}

// stringOf decodes a stored string or byte slice, which may be the first field of a struct.
func stringOf(stored []byte) (string, error) {
	var v any
	if err := unpack.Unmarshal(stored, &v); err != nil {
		return "", err
	}
	if fields, ok := v.([]any); ok && len(fields) > 0 {
		v = fields[0]
	}
	switch v := v.(type) {
	case nil:
		return "", nil
	case string:
		return v, nil
	case []byte:
		return string(v), nil
	}
	return "", fmt.Errorf("found %T instead of encoded rows", v)
}

func (l *Layout) decodeValue(encoded string) (json.RawMessage, error) {
	switch l.Form {
	case Group:
		return l.decodeGroup(encoded)
	case Page:
		return l.decodePage(encoded)
	case Block:
		var rows []string
		for encoded != "" {
			var row string
			row, encoded = rowenc.CutText(encoded)
			rows = append(rows, row)
		}
		return l.decodeRows(rows)
	}
	return l.decodeRow(encoded)
}

// decodeGroup returns the row that was last emitted for a group. For an open window, it finishes the accumulators
// instead, and omits the aggregates whose accumulators are not stored inline.
func (l *Layout) decodeGroup(encoded string) (json.RawMessage, error) {
	_, encoded = rowenc.CutText(encoded) // the display key
	emitted, accumulators := rowenc.CutText(encoded)
	if emitted != "" {
		return l.decodeRow(emitted[1:])
	}
	row := newObject()
	for _, c := range l.Columns {
		if c.Function == "" {
			continue
		}
		var accumulator eval.Partial
		accumulators = accumulator.Read(accumulators)
		if err := row.addAggregate(c, &accumulator); err != nil {
			return nil, err
		}
	}
	return row.finish("")
}

// counted is a row with its number of copies.
type counted struct {
	Row   json.RawMessage `json:"row"`
	Count int64           `json:"count"`
}

// decodeIndexed sets the map key and the value for an entry of a table of rows. The order is shown in hexadecimal.
func (l *Layout) decodeIndexed(e *api.StateEntry, part, value []byte) error {
	k, v, err := rows.DecodeEntry(part, value)
	if err != nil {
		return err
	}
	row, err := l.decodeRow(v.Row)
	if err != nil {
		return err
	}
	e.MapKey = fmt.Appendf(nil, `{"slice":%d,"order":"%x"}`, k.Slice, k.Order)
	e.Value, err = json.Marshal(counted{row, v.Counts[0]})
	return err
}

// decodeSlice returns the start of a slice, and the aggregates of its rows that have a function.
func (l *Layout) decodeSlice(entry string) (json.RawMessage, error) {
	row := newObject()
	start := int64(binary.BigEndian.Uint64([]byte(entry[:8])) ^ 1<<63)
	row.add(l.Columns[0].Name, l.Columns[0].Type.resolve(), &table.Vector{Integers: []int64{start}})
	_, accumulators := rowenc.CutText(entry[12:]) // the display key
	for _, c := range l.Columns[1:] {
		var accumulator eval.Partial
		accumulators = accumulator.Read(accumulators)
		if c.Function == "" {
			continue
		}
		if err := row.addAggregate(c, &accumulator); err != nil {
			return nil, err
		}
	}
	return row.finish("")
}

// decodeMember decodes a value of a multiset.
func (l *Layout) decodeMember(value string) (json.RawMessage, error) {
	if l.Order == BySlice {
		return l.decodeSlice(value)
	}
	return l.decodeRow(l.unwrap(value))
}

// decodePage returns the rows of a leaf. For an internal page, it says how many rows the key's other pages hold.
func (l *Layout) decodePage(page string) (json.RawMessage, error) {
	rows, total := []counted{}, int64(0)
	var errs []error
	leaf := ordered.ReadPage([]byte(page), func(value string, count int64, leaf bool) {
		total += count
		if leaf {
			row, err := l.decodeMember(value)
			// Joins mark matched rows by the sign.
			rows = append(rows, counted{row, max(count, -count)})
			errs = append(errs, err)
		}
	})
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	if !leaf {
		return json.Marshal(map[string]int64{"rows_in_other_pages": total})
	}
	return json.Marshal(rows)
}

// unwrap removes the sort prefix from a value of a multiset.
func (l *Layout) unwrap(value string) string {
	switch l.Order {
	case ByTime:
		return value[8:]
	case ByRank:
		_, row := sortkey.SplitEntry(value)
		return row
	}
	return value
}

func (l *Layout) decodeRows(encoded []string) (json.RawMessage, error) {
	rows := make([]json.RawMessage, len(encoded))
	for i, row := range encoded {
		var err error
		if rows[i], err = l.decodeRow(row); err != nil {
			return nil, err
		}
	}
	return json.Marshal(rows)
}

func (l *Layout) decodeRow(encoded string) (json.RawMessage, error) {
	row := newObject()
	encoded, sign := rowenc.CutSign(encoded)
	if sign < 0 {
		row.add("$retraction", table.Bool.Of(), &table.Vector{Bools: []bool{true}})
	}
	for _, c := range l.Columns {
		encoded = row.read(c.Name, c.Type.resolve(), encoded)
	}
	return row.finish(encoded)
}

// object builds a row as a JSON object.
type object struct {
	columns []table.Column
	chunk   table.Chunk
}

func newObject() *object { return &object{chunk: table.Chunk{Rows: 1}} }

func (o *object) add(name string, t table.Type, v *table.Vector) {
	o.columns, o.chunk.Columns = append(o.columns, table.Column{Name: name, Type: t}), append(o.chunk.Columns, *v)
}

// addAggregate adds the result of an accumulator.
func (o *object) addAggregate(c Column, accumulator *eval.Partial) error {
	call := &logical.AggregateCall{Name: c.Function, DataType: c.Type.resolve()}
	if c.Argument != nil {
		call.Arg = &logical.Column{DataType: c.Argument.resolve()}
	}
	v := table.NewVector(call.DataType.Kind.Store(), 1)
	err := eval.AggregateOf(call).Finish(accumulator, &v, 0)
	o.add(c.Name, call.DataType, &v)
	return err
}

// read adds the first value of an encoded row, and returns the rest.
func (o *object) read(name string, t table.Type, encoded string) string {
	b := rowenc.NewBuilder([]table.Type{t})
	rest := b.Read(encoded, 0, 1)
	b.Rows++
	o.add(name, t, &b.Take().Columns[0])
	return rest
}

// finish returns the object. rest is what follows its last value, and must be empty.
func (o *object) finish(rest string) (json.RawMessage, error) {
	if rest != "" {
		return nil, fmt.Errorf("%d bytes follow the last column", len(rest))
	}
	return jsonrow.NewKeyEncoder(o.columns).Append(nil, &o.chunk, 0)
}
