package eval

import (
	"cmp"
	"slices"

	"github.com/weirflow/weir/internal/base/kernel"
	"github.com/weirflow/weir/internal/base/vector"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/logical"
	"github.com/weirflow/weir/table"
)

// soleColumn returns the column of a deterministic expression that reads only one, or nil.
func soleColumn(e logical.Expr) (column *logical.Column) {
	var qualifies func(e logical.Expr) bool
	qualifies = func(e logical.Expr) bool {
		switch e := e.(type) {
		case *logical.Column:
			column = cmp.Or(column, e)
			return column.Index == e.Index
		case *logical.Case:
			return qualifies(e.Else) && !slices.ContainsFunc(e.When, func(w logical.When) bool { return !qualifies(w.If) || !qualifies(w.Then) })
		case *logical.Call:
			for _, arg := range slices.Backward(e.Args) { // Long chains of operators are deep on the left.
				if !qualifies(arg) {
					return false
				}
			}
			f := function.Lookup(e.Name)
			return e.UDF == nil && f != nil && !f.Volatile
		}
		return true
	}
	if !qualifies(e) {
		return nil
	}
	return column
}

// The bounds of the results that one expression caches.
const (
	// maxEntriesPerRow postpones the cache until enough rows have used a dictionary to pay for a slot for each entry.
	maxEntriesPerRow = 32
	// maxTextEntries applies to expressions from or to strings. Others cost less than a miss in the processor's cache.
	maxTextEntries  = 1 << 18
	maxOtherEntries = 1 << 12
	maxCachedBytes  = 2 << 20
	// maxCachedString leaves long results to the program, which limits the total size of all rows.
	maxCachedString = 4 << 10
)

// entryCache remembers the result of an expression for each entry of a column's dictionary, and for NULL.
//
// Evaluating the whole dictionary would be simpler. But an entry that no selected row uses must not raise an error, and
// a dictionary may have far more entries than rows are selected. So an entry is evaluated when a row first needs it.
type entryCache struct {
	column     int
	maxEntries int

	id   uint64 // of the latest dictionary
	rows int    // that have used it
	memo vector.Memo
	// slots has a result for each entry, and null has that for NULL. 0 means unknown.
	slots []int32
	null  int32

	// missing has a row for each entry that is being evaluated, and input has the values of these rows.
	missing          []int32
	input            table.Chunk
	gathered, values vector.Buffer
}

func newEntryCache(column *logical.Column, result table.Store) entryCache {
	if result == table.InTexts || column.DataType.Kind.Store() == table.InTexts {
		return entryCache{column: column.Index, maxEntries: maxTextEntries}
	}
	return entryCache{column: column.Index, maxEntries: maxOtherEntries}
}

// open reports whether the cache should be used for some rows with a dictionary, and whether it has been emptied.
func (e *entryCache) open(d *vector.Dictionary, rows int) (usable, fresh bool) {
	if e.id != d.ID {
		e.id = d.ID
		e.rows = 0
	}
	e.rows = min(e.rows+rows, e.maxEntries)
	if d.Len > min(e.maxEntries, maxEntriesPerRow*e.rows) {
		return false, false
	}
	e.slots, fresh = e.memo.Slots(d)
	if fresh {
		e.null = 0
	}
	return true, fresh
}

func (e *entryCache) slot(v *table.Vector, row int32) *int32 {
	if v.Null(int(row)) {
		return &e.null
	}
	return &e.slots[v.Form.Codes[row]]
}

// unknown returns a chunk with a row for each unknown entry of some rows, and sets the slots of these entries to initial.
func (e *entryCache) unknown(v *table.Vector, rows []int32, initial int32) *table.Chunk {
	e.missing = e.missing[:0]
	for _, row := range rows {
		if slot := e.slot(v, row); *slot == 0 {
			*slot = initial
			e.missing = append(e.missing, row)
		}
	}
	e.input = table.Chunk{Rows: len(e.missing), Lent: true, Columns: Sized(e.input.Columns, e.column+1)}
	e.input.Columns[e.column] = *e.values.Decode(e.gathered.Gather(v, e.missing), nil, len(e.missing))
	return &e.input
}

// abandon makes the entries of the last call of unknown unknown again, after an error.
func (e *entryCache) abandon(v *table.Vector) {
	for _, row := range e.missing {
		*e.slot(v, row) = 0
	}
}

// entries builds a dictionary. Its decimals are narrow while they fit, and have the same scale.
type entries struct{ vector.Dictionary }

// add appends a value that is not NULL, and returns its code. The bytes of a string must be immutable.
func (d *entries) add(store table.Store, v *table.Vector, i int) int32 {
	if d.Len == 0 {
		old := &d.Values
		d.Reset(table.Vector{Bools: old.Bools[:0], Integers: old.Integers[:0], Floats: old.Floats[:0], Texts: old.Texts[:0]}, 0)
		d.Values.Form.Stable = store == table.InTexts
	}
	if store == table.InNumbers {
		d.addNumber(vector.NumberAt(v, i))
	} else {
		v, i = vector.Entry(v, i)
		function.Copy(store, &d.Values, d.Values.Grow(store), v, i)
	}
	d.Len++
	return int32(d.Len - 1)
}

func (d *entries) addNumber(x table.Number) {
	if d.Len == 0 {
		d.Values.Form = vector.Form{Narrow: true, Scale: max(x.Scale, 0)}
	}
	if d.Values.Form.Narrow {
		if x == vector.Number(int64(x.Low), d.Values.Form.Scale) {
			d.Values.Integers = append(d.Values.Integers, int64(x.Low))
			return
		}
		d.Reset(*new(vector.Buffer).Flat(&d.Values, nil, d.Len), d.Len)
	}
	d.Values.Numbers = append(d.Values.Numbers, x)
}

// valueCache is the cache of a program. A slot is nullResult, or one more than the code of the result.
type valueCache struct {
	entryCache
	program Program
	store   table.Store
	results entries
	strings vector.Arena
	bytes   int
	tooLong bool // a result exceeds maxCachedString, and so the cache is incomplete
	hasNull bool
	memory  vector.Buffer
	out     table.Vector
}

const nullResult = -1

// valuesPerEntry returns a program that turns a dictionary vector into another, by running p once for each entry.
func valuesPerEntry(p Program, column *logical.Column, store table.Store) Program {
	var cache *valueCache
	return func(c *table.Chunk, rows []int32) (*table.Vector, error) {
		if c.Columns[column.Index].Form.Dictionary == nil {
			return p(c, rows)
		}
		if cache == nil {
			cache = &valueCache{entryCache: newEntryCache(column, store), program: p, store: store}
		}
		return cache.evaluate(c, orAll(rows, c.Rows))
	}
}

func (e *valueCache) evaluate(c *table.Chunk, rows []int32) (*table.Vector, error) {
	v := &c.Columns[e.column]
	if (e.tooLong || e.bytes > maxCachedBytes) && e.id == v.Form.Dictionary.ID {
		return e.program(c, rows)
	}
	usable, fresh := e.open(v.Form.Dictionary, len(rows))
	if fresh || !usable {
		clear(e.results.Values.Texts)
		e.results.Len = 0
		e.strings = vector.Arena{}
		e.bytes = 0
		e.tooLong = false
		e.hasNull = false
	}
	if !usable {
		e.memo.Forget()
		return e.program(c, rows)
	}
	codes := e.memory.Codes(c.Rows)
	if !isPrefix(rows) || len(rows) < c.Rows {
		clear(codes)
	}
	if known := e.translate(v, rows, codes); known < len(rows) {
		if err := e.learn(v, rows[known:]); err != nil {
			return nil, err
		}
		if e.tooLong {
			return e.program(c, rows)
		}
		e.translate(v, rows[known:], codes)
	}
	e.out = vector.Coded(&e.results.Dictionary, codes, nil)
	if e.results.Len == 0 {
		e.out = vector.Null(e.store, c.Rows)
	} else if e.hasNull {
		e.out.Nulls = takeNulls(codes, e.memory.Nulls(c.Rows))
	}
	return &e.out, nil
}

// takeNulls replaces negative codes with 0, and flags their rows.
func takeNulls(codes []int32, nulls []bool) []bool {
	for i, code := range codes {
		nulls[i] = code < 0
		codes[i] = max(code, 0)
	}
	return nulls
}

// translate sets the codes of the results up to the first unknown one, and returns their number.
func (e *valueCache) translate(v *table.Vector, rows, to []int32) int {
	slots := e.slots
	codes := v.Form.Codes
	nulls := v.Nulls
	for i, row := range rows {
		slot := slots[codes[row]]
		if nulls != nil && nulls[row] {
			slot = e.null
		}
		if slot == 0 {
			return i
		}
		to[row] = slot - 1
	}
	return len(rows)
}

func (e *valueCache) learn(v *table.Vector, rows []int32) error {
	results, err := e.program(e.unknown(v, rows, nullResult), nil)
	if err != nil {
		e.abandon(v)
		return err
	}
	for i, row := range e.missing {
		if results.Null(i) {
			e.hasNull = true
			continue
		}
		if values, at := vector.Entry(results, i); e.store == table.InTexts && len(values.Texts[at]) > maxCachedString {
			e.tooLong = true
			break
		}
		code := e.results.add(e.store, results, i)
		*e.slot(v, row) = code + 1
		if texts := e.results.Values.Texts; texts != nil {
			texts[code] = e.strings.Clone(texts[code])
			e.bytes += len(texts[code])
		}
	}
	return nil
}

// verdictCache is the cache of a predicate. A slot is rejected or accepted.
type verdictCache struct {
	entryCache
	predicate Predicate
	known     int    // the number of entries with a verdict
	accepts   []bool // the verdicts, once all are known
	to        []int32
}

const (
	rejected = 1
	accepted = 2
)

// verdictsPerEntry returns a predicate that runs p once for each entry of a dictionary.
func verdictsPerEntry(p Predicate, column *logical.Column) Predicate {
	var cache *verdictCache
	return func(c *table.Chunk, rows []int32) ([]int32, error) {
		if c.Columns[column.Index].Form.Dictionary == nil {
			return p(c, rows)
		}
		if cache == nil {
			cache = &verdictCache{entryCache: newEntryCache(column, table.InBools), predicate: p}
		}
		return cache.evaluate(c, rows)
	}
}

func (e *verdictCache) evaluate(c *table.Chunk, rows []int32) ([]int32, error) {
	v := &c.Columns[e.column]
	usable, fresh := e.open(v.Form.Dictionary, len(rows))
	if !usable {
		return e.predicate(c, rows)
	}
	if fresh {
		e.known = 0
		e.accepts = e.accepts[:0]
	}
	e.to = Sized(e.to, len(rows))
	if e.known == len(e.slots) && v.Nulls == nil && isPrefix(rows) {
		for _, slot := range e.slots[len(e.accepts):] {
			e.accepts = append(e.accepts, slot == accepted)
		}
		return e.to[:kernel.SelectCodes(e.to, v.Form.Codes[:len(rows)], e.accepts)], nil
	}
	n, rest := e.selectKnown(v, rows, e.to)
	if len(rest) == 0 {
		return e.to[:n], nil
	}
	if err := e.learn(v, rest); err != nil {
		return nil, err
	}
	more, _ := e.selectKnown(v, rest, e.to[n:])
	return e.to[:n+more], nil
}

// selectKnown selects n rows before the first whose verdict is unknown, with which rest begins.
func (e *verdictCache) selectKnown(v *table.Vector, rows, to []int32) (n int, rest []int32) {
	slots := e.slots
	codes := v.Form.Codes
	nulls := v.Nulls
	for i, row := range rows {
		slot := slots[codes[row]]
		if nulls != nil && nulls[row] {
			slot = e.null
		}
		if slot == 0 {
			return n, rows[i:]
		}
		to[n] = row
		n += int(slot - rejected)
	}
	return n, nil
}

func (e *verdictCache) learn(v *table.Vector, rows []int32) error {
	null := e.null
	input := e.unknown(v, rows, rejected)
	passed, err := e.predicate(input, Selection(input))
	if err != nil {
		e.abandon(v)
		return err
	}
	e.known += input.Rows - function.Bit(e.null != null)
	for _, i := range passed {
		*e.slot(v, e.missing[i]) = accepted
	}
	return nil
}
