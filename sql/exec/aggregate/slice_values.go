package aggregate

import (
	"container/heap"
	"encoding/binary"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
	"github.com/weirflow/weir/table"
)

// sliceValuesState has the arguments of the aggregates whose accumulators cannot be merged across slices: DISTINCT, and
// those from which a retracted value cannot be subtracted. An entry has the slice, and then, in the layout of
// [sortkey.FinishEntry], the aggregate's index and the value's key, and the value itself if that may differ from its key.
const sliceValuesState = "slice values"

// aggregateIndexBytes is the size of the aggregate's index in an entry.
const aggregateIndexBytes = 2

// storeValues applies the values of a record to a slice.
func (o *sliceAggregate) storeValues(h flow.Hash, key string, slice int64, row string) error {
	set := o.values.Of(h, key)
	_, partials := rowenc.CutText(row)
	for j, a := range o.aggregates {
		partials = o.incoming.Read(partials)
		if !o.storesValues[j] {
			continue
		}
		for _, encoded := range o.incoming.Values {
			if o.spec.retracting {
				sign := 1 - 2*int64(encoded[0])
				before := set.Add(o.valueEntry(slice, j, o.decodeValue(j, encoded[1:])), sign)
				if before <= 0 && sign < 0 && o.ReadsCDC(0) {
					return o.Unmatched(0)
				}
				continue
			}
			bits := o.distincts.decode(a, encoded)
			for at, member := range o.distincts.sets[j] {
				if bits&(1<<at) != 0 {
					set.Add(o.valueEntry(slice, member, &o.distincts.value), 1)
				}
			}
		}
	}
	return nil
}

// valueEntry returns the entry for the first value of v. It is valid until the next use of o.buf.
func (o *sliceAggregate) valueEntry(slice int64, j int, v *table.Vector) string {
	t := o.aggregates[j].ArgType
	o.buf = binary.BigEndian.AppendUint16(appendSlice(o.buf[:0], slice), uint16(j))
	o.buf = rowenc.AppendKey(o.buf, t, v, 0)
	keyLength := len(o.buf) - sliceBytes
	if rowenc.Variable(t) {
		o.buf = rowenc.AppendValue(o.buf, t, v, 0)
	}
	o.buf = sortkey.FinishEntry(o.buf, keyLength, "")
	return rowenc.Lent(o.buf)
}

// valueCursors is a heap with a cursor in each slice of a window, ordered by their values.
type valueCursors []ordered.Cursor

func (h *valueCursors) Less(i, j int) bool {
	return (*h)[i].Value()[sliceBytes:] < (*h)[j].Value()[sliceBytes:]
}

func (h *valueCursors) Len() int      { return len(*h) }
func (h *valueCursors) Swap(i, j int) { (*h)[i], (*h)[j] = (*h)[j], (*h)[i] }
func (h *valueCursors) Push(c any)    { *h = append(*h, c.(ordered.Cursor)) }

// Pop discards the last cursor.
func (h *valueCursors) Pop() any {
	last := len(*h) - 1
	(*h)[last] = ordered.Cursor{}
	*h = (*h)[:last]
	return nil
}

// aggregateValues adds the values of a window to the current group. It merges the sorted slices, so equal values are
// adjacent, and DISTINCT needs no set of them.
func (o *sliceAggregate) aggregateValues(set *ordered.Set, window int64) error {
	for c := set.Seek(""); c.Valid() && sliceOf(c.Value()) < window; c = set.Seek(o.before(sliceOf(c.Value()) + 1)) {
		o.cursors = append(o.cursors, c)
	}
	heap.Init(&o.cursors)
	previous := ""
	for len(o.cursors) > 0 {
		c := &o.cursors[0]
		entry := c.Value()
		if c.Count() > 0 {
			key, value := sortkey.SplitEntry(entry[sliceBytes:])
			if err := o.addValue(key, value, c.Count(), key == previous); err != nil {
				return err
			}
			previous = key
		}
		c.Next()
		if c.Valid() && sliceOf(c.Value()) == sliceOf(entry) {
			heap.Fix(&o.cursors, 0)
		} else {
			heap.Pop(&o.cursors)
		}
	}
	return nil
}

// addValue adds the copies of a stored value to its aggregate. repeated indicates that an equal value has been added.
func (o *sliceAggregate) addValue(key, value string, copies int64, repeated bool) (err error) {
	j := int(binary.BigEndian.Uint16([]byte(key[:aggregateIndexBytes])))
	a := o.aggregates[j]
	if a.Distinct && repeated {
		return nil
	}
	if a.Distinct || o.ordersValues[j] {
		copies = 1
	}
	if value == "" {
		value = key[aggregateIndexBytes:]
	}
	if a.Own != nil { // The accumulator refers to its input.
		value = o.output.Retain(value)
	}
	v := o.decodeValue(j, value)
	if o.sumsExactly[j] {
		return o.change(j, v, 1)
	}
	for ; copies > 0 && err == nil; copies-- {
		err = a.Add(o.accumulator(j), v, 0)
	}
	return err
}
