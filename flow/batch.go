package flow

// Hash is the 64-bit hash of a record's key. See [KeyGroupOf] for how it becomes
// a key group; the bits that choose the group are the high ones, so that a hash
// table may use the low ones.
type Hash uint64

// Batch is a sequence of records of one type that is passed as a unit.
//
// The columns other than Values are either empty or as long as Values. A function that receives a batch as an argument
// may read it until the call returns, and must not modify or retain it; an operator that needs the records for longer
// must copy them. A consumer that takes a batch from a queue owns it until it is recycled.
type Batch[T any] struct {
	Values []T
	// Times holds each record's event time. It is empty if the pipeline assigned none.
	Times []Time
	// Hashes holds the hash of each record's key after a hash exchange, so that the downstream operator need not
	// compute the hashes again.
	Hashes []Hash
}

// Len returns the number of records.
func (b *Batch[T]) Len() int { return len(b.Values) }

// Time returns the event time of record i, or MinTime if it has none.
func (b *Batch[T]) Time(i int) Time {
	if len(b.Times) == 0 {
		return MinTime
	}
	return b.Times[i]
}

// Append adds a record. Within one batch either all records have a time or none
// has: t is MinTime for all or for none.
func (b *Batch[T]) Append(v T, t Time) {
	b.Values = append(b.Values, v)
	b.Stamp(t)
}

// Stamp sets the event time of the last record added. It is the second half of Append.
func (b *Batch[T]) Stamp(t Time) {
	if t != MinTime || len(b.Times) > 0 {
		RowsOf(b).stamp(t)
	}
}

// Reset empties the batch and keeps its memory. Values that hold pointers are
// cleared, so that what they point to can be freed.
func (b *Batch[T]) Reset() {
	clear(b.Values)
	b.Truncate()
}

// Truncate empties the batch without clearing it: for types without pointers, or
// buffers that are filled again at once.
func (b *Batch[T]) Truncate() {
	b.Values = b.Values[:0]
	b.Times = b.Times[:0]
	b.Hashes = b.Hashes[:0]
}
