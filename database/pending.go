package database

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
)

const (
	// smallChanges is the number of changed rows up to which a statement's changes are indexed at once.
	smallChanges = 10_000
	// entryOverhead is the memory of an indexed change, besides its key and its row.
	entryOverhead = 120
)

// pending has the changes that a transaction has made to a table. Those of large statements stay on disk, unless the transaction reads
// the table again.
type pending struct {
	// rows has the changes of each stored key, without its prefix. Its slices are never modified.
	rows  map[string][]zset.Entry
	bytes int64
	// shared indicates that a query or a savepoint refers to rows, which must be copied before they are changed.
	shared bool
	// large are later than rows. The transaction closes them.
	large []*zset.Changes
	// columns is the number of columns that the table had.
	columns int
}

// freeze returns the indexed changes, which later statements leave as they are.
func (p *pending) freeze() map[string][]zset.Entry {
	if !p.shared {
		p.shared = true
	}
	return p.rows
}

// current returns the row with a stored key as the transaction sees it, and its number of copies.
func (p *pending) current(l *zset.Layout, get zset.Reader, key []byte) (row string, count int64, _ error) {
	value, found, err := get(key)
	if found {
		row, count = l.Stored(key, value)
		row = strings.Clone(row)
	}
	if p != nil {
		for _, e := range p.rows[string(key[prefixLength:])] {
			count += e.Weight
			if e.Weight > 0 {
				row = e.Row
			}
		}
	}
	return row, count, err
}

// add indexes the consolidated changes of a statement. It returns a [*zset.Violation] for a duplicate key.
func (p *pending) add(s *snapshot, o *metadata.Object, c *zset.Changes) error {
	if c.Duplicate != nil {
		return &zset.Violation{Entry: *c.Duplicate}
	}
	if p.shared || p.rows == nil {
		rows := make(map[string][]zset.Entry, len(p.rows))
		maps.Copy(rows, p.rows)
		p.rows = rows
		p.shared = false
	}
	l := layoutOf(o, &o.Version)
	get := s.reader()
	key := keyOf(rowKeys, o.Storage)
	var previous zset.Entry
	return c.Each(func(e zset.Entry) error {
		key = l.AppendStoredKey(key[:prefixLength], e)
		if replaces := previous.Weight < 0 && previous.Key == e.Key; l.Unique && e.Weight > 0 && !replaces {
			if _, count, err := p.current(l, get, key); err != nil {
				return err
			} else if count > 0 {
				return &zset.Violation{Entry: e}
			}
		}
		previous = e
		p.put(string(key[prefixLength:]), e)
		return nil
	})
}

func (p *pending) put(key string, e zset.Entry) {
	entries := slices.Clone(p.rows[key])
	if i := slices.IndexFunc(entries, func(other zset.Entry) bool { return other.Row == e.Row }); i < 0 {
		entries = append(entries, e)
		p.bytes = p.bytes + int64(len(key)+len(e.Key)+len(e.Row)+entryOverhead)
	} else {
		entries[i].Weight += e.Weight
		if entries[i].Weight == 0 {
			entries = slices.Delete(entries, i, i+1)
		}
	}
	p.rows[key] = entries
	if len(entries) == 0 {
		delete(p.rows, key)
	}
}

// seal returns all changes, consolidated.
func (p *pending) seal(ctx context.Context, l *zset.Layout, dir string) (*zset.Changes, error) {
	if len(p.rows) == 0 && len(p.large) == 1 {
		return p.large[0], nil
	}
	buffer := zset.NewBuffer(l, dir)
	defer buffer.Close()
	for _, entries := range p.rows {
		for _, e := range entries {
			if err := buffer.Add(ctx, e); err != nil {
				return nil, err
			}
		}
	}
	for _, c := range p.large {
		if err := buffer.AddChanges(ctx, c); err != nil {
			return nil, err
		}
	}
	return buffer.Seal(ctx)
}
