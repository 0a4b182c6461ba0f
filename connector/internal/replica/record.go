package replica

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"unsafe"
)

// Op is the meaning of a [Record]. The values of those that have a row are stored in staged files.
type Op uint8

// The operations.
const (
	// Insert is a row whose key the target probably lacks. In a table without a key it is the only operation with a row.
	Insert Op = iota + 1
	// Upsert is a row that replaces the one with its key.
	Upsert
	// Update is like Upsert, but has [Unchanged] values.
	Update
	// Delete has only the values of the key.
	Delete
	// Copy is a row of a snapshot. CopyNew is one whose key the target certainly lacks.
	Copy
	CopyNew

	truncate
	define  // has a new definition of the table, as JSON
	declare // has the definition that the table had at the position from which the source continues
	forget
	erase  // has the key of a message to delete from a topic
	remove // has a [removal], as JSON
)

// Record is an element of the stream between a source and a sink.
type Record struct {
	// Table identifies the table within the job.
	Table int32
	Op    Op
	Data  []byte
}

// String is for messages. It omits the values, which are meaningless without the table's definition.
func (r Record) String() string { return fmt.Sprintf("a change of %d bytes", len(r.Data)) }

func (r Record) definition() (*Table, error) {
	t := &Table{}
	if err := json.Unmarshal(r.Data, t); err != nil {
		return nil, fmt.Errorf("decoding the definition of a table: %w", err)
	}
	return t, nil
}

// State says whether a [Value] has text.
type State uint8

// The states of values.
const (
	Null State = iota
	// Unchanged is a large value that the log omits from an update.
	Unchanged
	Present
)

// Value is the value of a column, in PostgreSQL's text format and in UTC.
type Value struct {
	State State
	Text  []byte
}

// appendValue appends the state and the length as one number, and then the text.
func appendValue(dst []byte, v Value) []byte {
	if v.State != Present {
		return append(dst, byte(v.State))
	}
	return append(binary.AppendUvarint(dst, uint64(len(v.Text))+uint64(Present)), v.Text...)
}

func appendRow(dst []byte, row []Value) []byte {
	for _, v := range row {
		dst = appendValue(dst, v)
	}
	return dst
}

var errTruncatedRow = errors.New("a staged row is truncated")

// decodeRow fills a row with values that share the memory of b, and returns what follows them.
func decodeRow(row []Value, b []byte) ([]byte, error) {
	for i := range row {
		tag, n := binary.Uvarint(b)
		switch {
		case n <= 0 || tag > uint64(len(b)-n)+uint64(Present):
			return nil, errTruncatedRow
		case tag < uint64(Present):
			row[i] = Value{State: State(tag)}
			b = b[n:]
		default:
			end := n + int(tag) - int(Present)
			row[i] = Value{Present, b[n:end:end]}
			b = b[end:]
		}
	}
	return b, nil
}

// asString shares the memory of b, which nobody may modify.
func asString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// arena stores many short byte strings in few allocations. It never reuses memory.
type arena struct{ free []byte }

const arenaBlock = 64 << 10

func (a *arena) keep(b []byte) []byte {
	if len(b) > arenaBlock/4 {
		return append([]byte(nil), b...)
	}
	if len(b) > len(a.free) {
		a.free = make([]byte, arenaBlock)
	}
	n := copy(a.free, b)
	kept := a.free[:n:n]
	a.free = a.free[n:]
	return kept
}
