package zset

import (
	"github.com/weirflow/weir/internal/base/spillfile"
	"github.com/weirflow/weir/sql/rowenc"
)

const (
	// BlockSize is the size in bytes at which a block ends.
	BlockSize = 64 << 10
	// residentBytes is how much of a [Changes] stays in memory.
	residentBytes = 16 << 20
)

// Changes is a sequence of blocks, most of which are on disk if there are many. A nil *Changes is empty. Once it is complete, any
// number of goroutines may read it.
type Changes struct {
	// Entries and Bytes measure the blocks. Retractions is the number of entries with a negative weight.
	Entries, Retractions, Bytes int64
	// Duplicate is set if two of the inserted rows have the same unique key.
	Duplicate *Entry

	resident []string
	spilled  []spillfile.Block
	file     spillfile.File
	open     []byte
}

// NewChanges returns an empty sequence that spills to a directory.
func NewChanges(dir string) *Changes {
	return &Changes{file: spillfile.File{Dir: spillfile.Dir{Path: dir}}}
}

// Empty reports whether there are no entries.
func (c *Changes) Empty() bool { return c == nil || c.Entries == 0 }

// Add appends an entry. [Changes.Finish] must follow the last one.
func (c *Changes) Add(e Entry) error {
	c.Entries++
	if e.Weight < 0 {
		c.Retractions++
	}
	if c.open = e.Append(c.open); len(c.open) >= BlockSize {
		return c.Finish()
	}
	return nil
}

// AddBlock appends the entries of a block.
func (c *Changes) AddBlock(block string) (err error) {
	for block != "" && err == nil {
		var e Entry
		e, block = Cut(block)
		err = c.Add(e)
	}
	return err
}

// Finish ends the current block.
func (c *Changes) Finish() error {
	if len(c.open) == 0 {
		return nil
	}
	block := c.open
	c.open = c.open[:0]
	c.Bytes = c.Bytes + int64(len(block))
	if c.Bytes <= residentBytes {
		c.resident = append(c.resident, string(block))
		return nil
	}
	at, err := c.file.Append(block)
	c.spilled = append(c.spilled, at)
	return err
}

// Blocks calls f with each block, which it may retain.
func (c *Changes) Blocks(f func(block string) error) error {
	for i := 0; ; i++ {
		block, err := c.Block(i)
		if block == "" || err != nil {
			return err
		} else if err := f(block); err != nil {
			return err
		}
	}
}

// Block returns the block with an index, or "" after the last.
func (c *Changes) Block(i int) (string, error) {
	switch {
	case c == nil || i >= len(c.resident)+len(c.spilled):
		return "", nil
	case i < len(c.resident):
		return c.resident[i], nil
	}
	block, err := c.file.Read(c.spilled[i-len(c.resident)], nil)
	return rowenc.Lent(block), err
}

// Resident returns the size of the blocks in memory.
func (c *Changes) Resident() int64 { return min(c.Bytes, residentBytes) }

// Each calls f with each entry.
func (c *Changes) Each(f func(Entry) error) error {
	return c.Blocks(func(block string) (err error) {
		for block != "" && err == nil {
			var e Entry
			e, block = Cut(block)
			err = f(e)
		}
		return err
	})
}

// Reset removes all entries.
func (c *Changes) Reset() {
	c.Close()
	*c = Changes{file: spillfile.File{Dir: c.file.Dir}}
}

// Close releases the file.
func (c *Changes) Close() {
	if c != nil {
		_ = c.file.Close() // Its contents are no longer needed.
	}
}

// Reader returns the value of a key in a store. The value is valid until the next call.
type Reader func(key []byte) (value []byte, found bool, err error)

// Writer changes a store. It copies its arguments.
type Writer interface {
	Set(key, value []byte)
	Delete(key []byte)
}

// Violation is the error for changes that contradict the stored rows.
type Violation struct {
	Entry
	// Missing indicates the retraction of a row that does not exist. Otherwise the row's key exists already.
	Missing bool
}

func (v *Violation) Error() string {
	if v.Missing {
		return "a row is retracted that was never inserted"
	}
	return "two rows have the same unique key"
}
