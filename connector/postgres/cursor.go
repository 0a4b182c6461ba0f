package postgres

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/weirflow/weir/connector/internal/dbrow"
	"github.com/weirflow/weir/flow"
)

// sorting is what decides the order of a column's values.
type sorting struct {
	Type      uint32 `json:"type"`
	Collation string `json:"collation,omitempty"` // qualified and quoted
}

// sortedAs returns the type whose order and formats a base type has.
func sortedAs(typ uint32) uint32 {
	if typ == pgtype.VarcharOID {
		return pgtype.TextOID
	}
	return typ
}

// comparableKey returns the names of some columns, if a condition can select the rows that follow their values.
func (t *tableDefinition) comparableKey(nums []int) (key []string) {
	for _, num := range nums {
		at := slices.IndexFunc(t.columns, func(c sourceColumn) bool { return c.Num == num && c.Comparable })
		if at < 0 {
			return nil
		}
		key = append(key, t.columns[at].Name)
	}
	return key
}

// chunkKey returns the columns by which the table can be divided, or nil. The job must read them, so that their changes are noticed.
func (t *sourceTable) chunkKey() []string {
	key := t.comparableKey(t.Key)
	if t.Key == nil && t.Identity == "f" {
		key = t.comparableKey(t.UniqueKey)
	}
	if slices.ContainsFunc(key, func(name string) bool { return !slices.Contains(dbrow.Columns(t.Fields), name) }) {
		return nil
	}
	return key
}

// sorting returns nil if one of the columns is missing.
func (t *tableDefinition) sorting(key []string) (all []sorting) {
	for _, name := range key {
		at := slices.IndexFunc(t.columns, func(c sourceColumn) bool { return c.Name == name })
		if at < 0 {
			return nil
		}
		all = append(all, sorting{sortedAs(t.columns[at].Type), t.columns[at].Collation})
	}
	return all
}

func (b *tableBaseline) keyAltered() error {
	return flow.CodeSourceChanged.Wrap(userFailure("the key of table %s was altered during its snapshot", b.Name), dbrow.Resnapshot)
}

// lacksKey reports whether a tuple, unless it is empty, has no value for a column of the cursor.
func (r *relation) lacksKey(row, old []value) bool {
	return len(row) > 0 && (len(r.order) == 0 || slices.ContainsFunc(r.order, func(i int) bool {
		return i < 0 || valueAt(i, row, old).kind == 'u' || row[i].kind == unknown
	}))
}

// appendKey appends the columns of the cursor in the format of a tuple.
func (r *relation) appendKey(dst []byte, row, old []value) []byte {
	dst = binary.BigEndian.AppendUint16(dst, uint16(len(r.order)))
	for _, i := range r.order {
		v := valueAt(i, row, old)
		dst = append(dst, v.kind)
		if v.kind != 'n' {
			dst = append(binary.BigEndian.AppendUint32(dst, uint32(len(v.data))), v.data...)
		}
	}
	return dst
}

// keyQuery is a query whose parameters are the values of keys. It does not refer to the table, so it waits for no lock.
type keyQuery struct {
	values  [][]byte
	types   []uint32
	formats []int16
}

// parameter adds a value, and returns its placeholder.
func (q *keyQuery) parameter(s sorting, data []byte, isText bool) string {
	format := int16(pgtype.BinaryFormatCode)
	if isText {
		format = pgtype.TextFormatCode
	}
	q.values = append(q.values, data)
	q.types = append(q.types, s.Type)
	q.formats = append(q.formats, format)
	return "$" + strconv.Itoa(len(q.values))
}

// run returns the text of some expressions.
func (q *keyQuery) run(ctx context.Context, l *walReader, table string, expressions []string) ([][]byte, error) {
	result := l.watcher.conn.PgConn().ExecParams(ctx, "SELECT "+strings.Join(expressions, ", "), q.values, q.types, q.formats, nil).Read()
	if result.Err != nil {
		return nil, l.failure("comparing keys of table "+table, result.Err)
	}
	return result.Rows[0], nil
}

// Cursor implements [cdc.Chunk].
func (c *typedChunk) Cursor(ctx context.Context) ([][]byte, error) {
	if c.baseline == nil {
		return nil, nil
	}
	var q keyQuery
	var list []string
	for i, name := range c.baseline.Order {
		field := slices.Index(dbrow.Columns(c.table.Fields), name)
		list = append(list, q.parameter(c.baseline.Sorting[i], c.row[field], c.table.reads[field].binary == nil))
	}
	return q.run(ctx, c.reader, c.name, list)
}

// Follow implements [cdc.Loader].
func (l *changelog) Follow(ctx context.Context, table int, keys, cursor [][]byte) (follow []bool, _ error) {
	b := l.guard.baselines[table]
	var q keyQuery
	list := make([]string, len(cursor))
	for i, s := range b.Sorting {
		list[i] = q.parameter(s, cursor[i], true)
		if s.Collation != "" {
			list[i] += " COLLATE " + s.Collation
		}
	}
	last := strings.Join(list, ", ")
	var comparisons []string
	var values []value
	for _, key := range keys {
		values = (&messageReader{rest: key}).tuple(values[:0], len(cursor))
		for i, v := range values {
			list[i] = q.parameter(b.Sorting[i], v.data, v.kind == 't')
		}
		comparisons = append(comparisons, fmt.Sprintf("(%s) > (%s)", strings.Join(list, ", "), last))
	}
	results, err := q.run(ctx, l.walReader, b.Name, comparisons)
	for _, text := range results {
		follow = append(follow, string(text) == "t")
	}
	return follow, err
}
