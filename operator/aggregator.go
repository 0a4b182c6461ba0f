package operator

// Aggregator folds records into an accumulator, from which a result can be read at any time. Running aggregates and
// windows both use it, and store one Acc per key or window instead of the records.
//
// The order in which records are added and accumulators are merged is undefined, so the result must not depend on it.
type Aggregator[In, Acc, Out any] struct {
	// Name identifies the aggregate, for example "sum". A modified program cannot restore accumulators that were stored
	// under a different name. Default: no name. Accumulators that were stored without a name can be restored with or
	// without one.
	Name string
	// New returns an empty accumulator. Default: the zero value.
	New func() Acc
	// Add adds one record to the accumulator.
	Add func(acc *Acc, in In)
	// Merge merges the accumulator from into the accumulator into. It must not modify from, or retain a reference to
	// anything that from refers to. Sliding, cumulative and session windows require it.
	Merge func(into, from *Acc)
	// Result returns the result of the accumulator. More records may be added afterwards, so the result must not refer
	// to anything that Add or Merge modifies.
	Result func(acc *Acc) Out
}

// KeyValue is a key with a value.
type KeyValue[K, V any] struct {
	Key   K
	Value V
}
