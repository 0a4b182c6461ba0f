package table

// Sieve is a row filter that a reader applies while it reads, so that it decodes values only for the rows that pass.
//
// Deprecated: Use a [Predicate] in a [ScanRequest].
type Sieve struct {
	// Columns are the indexes, among the columns that are read, of those that the filter examines.
	Columns []int
	// Choose receives a chunk with only these columns, which is valid only during the call, and returns the indexes of
	// the rows that pass. The result is valid until the next call. The decision for a row must depend only on that row.
	Choose func(c *Chunk) ([]int32, error)
}
