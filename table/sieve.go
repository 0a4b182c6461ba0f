package table

// Sieve is a condition that a reader applies while it reads, so that it makes values only of the rows that are left.
type Sieve struct {
	// Columns are the places of those that it looks at, among the columns that are read.
	Columns []int
	// Choose gets these columns alone, lent, and returns the places of the rows that meet it, which are good until the next call. What it says of a row depends on nothing else.
	Choose func(c *Chunk) ([]int32, error)
}
