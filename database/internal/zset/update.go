package zset

import (
	"encoding/binary"

	"github.com/weirflow/weir/sql/rowenc"
)

// AppendStoredKey appends the key under which the store has the row of an entry.
func (l *Layout) AppendStoredKey(b []byte, e Entry) []byte {
	b = append(b, e.Key...)
	if l.Unique {
		return b
	}
	return append(b, e.Row...)
}

// Stored returns the row and its count from a key and its value in the store. It refers to their memory.
func (l *Layout) Stored(key, value []byte) (row string, count int64) {
	if l.Unique {
		return rowenc.Lent(value), 1
	}
	rest := rowenc.Lent(value)
	count = int64(rowenc.Uvarint(&rest))
	return rowenc.Lent(key[len(key)-int(rowenc.Uvarint(&rest)):]), count
}

// Update is a set of consolidated changes that agree with the stored rows.
type Update struct {
	*Changes
	// Rows and Size are by how much the number of rows and their size in bytes grow.
	Rows, Size int64

	layout *Layout
	prefix []byte
	counts []int64 // of each entry afterwards, without a unique key
}

// Check compares consolidated changes with the rows that are stored under a prefix. It returns a [*Violation] if they disagree. get
// may be nil if none of the changed keys is stored. The changes of an append-only layout are only measured.
func (l *Layout) Check(c *Changes, prefix []byte, get Reader) (*Update, error) {
	u := &Update{Changes: c, layout: l, prefix: prefix}
	if c != nil && c.Duplicate != nil {
		return nil, &Violation{Entry: *c.Duplicate}
	}
	var key []byte
	var previous Entry
	return u, c.Each(func(e Entry) (err error) {
		u.Rows, u.Size = u.Rows+e.Weight, u.Size+e.Weight*int64(len(e.Row))
		replaces := previous.Weight < 0 && previous.Key == e.Key
		previous = e
		switch {
		case l.Unique && (e.Weight < -1 || e.Weight < 0 && (replaces || get == nil)):
			return &Violation{Entry: e, Missing: true}
		case l.Append, l.Unique && (e.Weight < 0 || replaces):
			return nil
		}
		var value []byte
		var found bool
		if get != nil {
			key = l.AppendStoredKey(append(key[:0], prefix...), e)
			if value, found, err = get(key); err != nil {
				return err
			}
		}
		count := e.Weight
		if found {
			_, stored := l.Stored(key, value)
			count += stored
		}
		if count < 0 || l.Unique && count > 1 {
			return &Violation{Entry: e, Missing: count < 0}
		} else if !l.Unique {
			u.counts = append(u.counts, count)
		}
		return nil
	})
}

// Write applies the update to the stored rows.
func (u *Update) Write(to Writer) error {
	if u.layout.Append {
		return nil
	}
	var key, value []byte
	var retracted Entry // A replacement may follow it.
	deleteRetracted := func() {
		if retracted.Weight != 0 {
			key = append(append(key[:0], u.prefix...), retracted.Key...)
			to.Delete(key)
		}
	}
	counts := u.counts
	err := u.Each(func(e Entry) error {
		if retracted.Key != e.Key {
			deleteRetracted()
		}
		retracted = Entry{}
		key = u.layout.AppendStoredKey(append(key[:0], u.prefix...), e)
		switch {
		case u.layout.Unique && e.Weight < 0:
			retracted = e
		case u.layout.Unique:
			value = append(value[:0], e.Row...)
			to.Set(key, value)
		case counts[0] == 0:
			to.Delete(key)
			counts = counts[1:]
		default:
			value = binary.AppendUvarint(binary.AppendUvarint(value[:0], uint64(counts[0])), uint64(len(e.Row)))
			to.Set(key, value)
			counts = counts[1:]
		}
		return nil
	})
	deleteRetracted()
	return err
}
