package database

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirflow/weir/database/internal/metadata"
	"github.com/weirflow/weir/database/internal/zset"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sql/eval"
	"github.com/weirflow/weir/table"
)

const (
	// pieceRows is the number of rows that are read again if one of them changes.
	pieceRows = 1024
	// cacheShare is the inverse of the part of the server's memory that the column cache may use.
	cacheShare = 10
)

// columnCache has the decoded columns of the relations that queries have scanned in full. Iterating over the store and decoding its
// rows costs several times as much as aggregating them.
//
// The commit loop does not know of the cache, which therefore costs nothing while nobody reads. Instead, a query reads the relation's
// change log since the previous one, and replaces the segments that have a changed key with empty ones.
type columnCache struct {
	limit int64

	mu sync.Mutex
	// images has the most recently used last.
	images []*image
}

// image is some columns of a relation.
type image struct {
	// name identifies the storage and the columns.
	name string
	// bytes estimates its size once all segments have content. The cache's mutex guards it.
	bytes int64

	// mu is held while the image advances. The cache's mutex is never held together with it.
	mu sync.Mutex
	// changed is the epoch of the last change that the segments reflect.
	changed uint64
	// segments cover all keys, in order. The slice is never modified.
	segments []*segment
	evicted  bool
}

// segment is a range of keys. All queries that get it have the same rows there, so any of them may set its content.
type segment struct {
	keys keyRange
	// content is nil until a query has read the whole range.
	content atomic.Pointer[[]piece]
}

// piece is the rows of a part of a segment, which ends before the key to.
type piece struct {
	to     []byte
	chunks []*table.Chunk
}

// uncached is the content of a segment that no image has. Queries read its rows from their snapshots.
var uncached = new([]piece)

func newSegment(keys keyRange, content *[]piece) *segment {
	s := &segment{keys: keys}
	s.content.Store(content)
	return s
}

// segments returns those of a scan of some columns, or nil if it is not to be cached.
func (c *columnCache) segments(t *storedTable, a *access, columns []int) []*segment {
	o := t.object
	stored := t.snapshot.stats.of(t.object.Storage)
	size := imageBytes(a.layout, columns, stored)
	if t.pending != nil || !o.Ready || a.restricted() || a.layout.Append || stored.Rows < pieceRows || size > c.limit {
		return nil
	}
	m, evicted := c.use(fmt.Sprint(t.d.id, o.Storage, t.snapshot.stats.of(o.ID).RowFloor, columns), size) // Expiry is not in the change log.
	for _, other := range evicted {
		other.mu.Lock()
		other.discard()
		other.evicted = true
		other.mu.Unlock()
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	changed := t.snapshot.stats.of(o.ID).Changed
	if m.evicted || changed < m.changed {
		return nil
	}
	if m.segments == nil || m.advance(t, a.layout) != nil { // The scan reports an error of the store.
		m.discard()
		m.segments = t.divide(a.ranges[0], nil)
	}
	m.changed = changed
	return m.segments
}

func imageBytes(l *zset.Layout, columns []int, stored stats) int64 {
	width, texts := int64(1), int64(0)
	for _, column := range columns {
		switch l.Types[column].Kind.Store() {
		case table.InTexts: // They refer to whole rows.
			width, texts = width+17, stored.Bytes
		case table.InNumbers, table.InIntervals:
			width += 25
		default:
			width += 9
		}
	}
	return (stored.Rows*width + texts) * 5 / 4
}

// use returns the image with a name, which may be new, and those that no longer fit.
func (c *columnCache) use(name string, size int64) (m *image, evicted []*image) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := slices.IndexFunc(c.images, func(m *image) bool { return m.name == name }); i >= 0 {
		m = c.images[i]
		c.images = slices.Delete(c.images, i, i+1)
	} else {
		m = &image{name: name}
	}
	m.bytes, c.images = size, append(c.images, m)
	var total int64
	for i, other := range slices.Backward(c.images) {
		total += other.bytes
		if total > c.limit {
			evicted = slices.Clone(c.images[:i+1])
			c.images = slices.Delete(c.images, 0, i+1)
			break
		}
	}
	return m, evicted
}

// discard frees the content, which running queries would otherwise keep in memory.
func (m *image) discard() {
	for _, s := range m.segments {
		s.content.Store(uncached)
	}
	m.segments = nil
}

// errManyChanges means that reading the relation again is cheaper than reading its change log.
var errManyChanges = errors.New("too many changes")

// advance replaces the segments that have changed up to the snapshot of a table.
func (m *image) advance(t *storedTable, l *zset.Layout) error {
	m.split()
	dirty := make([]bool, len(m.segments))
	left := t.snapshot.stats.of(t.object.Storage).Rows / 16
	keys := zset.NewKeyer(l)
	key := keyOf(rowKeys, t.object.Storage)
	err := t.snapshot.replay(context.Background(), []metadata.ID{t.object.ID}, m.changed, func(_ metadata.ID, block string, _ flow.Time) error {
		return keys.Each(block, func(e zset.Entry) error {
			key = l.AppendStoredKey(key[:prefixLength], e)
			i, starts := slices.BinarySearchFunc(m.segments, key, func(s *segment, key []byte) int { return bytes.Compare(s.keys.from, key) })
			if !starts {
				i--
			}
			dirty[i] = true
			left--
			if left < 0 {
				return errManyChanges
			}
			return nil
		})
	}, nil)
	if err != nil || !slices.Contains(dirty, true) {
		return err
	}
	var next []*segment
	for i := 0; i < len(m.segments); i++ {
		s := m.segments[i]
		if dirty[i] {
			keys := s.keys
			s.content.Store(uncached)
			// Otherwise each insertion would split another few rows off a full piece.
			if i+1 < len(m.segments) && m.segments[i+1].isSmall() {
				i++
				keys.to = m.segments[i].keys.to
				m.segments[i].content.Store(uncached)
			}
			s = newSegment(keys, nil)
		}
		next = append(next, s)
	}
	m.segments = next
	return nil
}

// split makes each piece a segment.
func (m *image) split() {
	next := make([]*segment, 0, len(m.segments))
	for _, s := range m.segments {
		content := s.content.Load()
		if content == nil || len(*content) == 1 {
			next = append(next, s)
			continue
		}
		from := s.keys.from
		for _, p := range *content {
			next = append(next, newSegment(keyRange{from, p.to}, &[]piece{p}))
			from = p.to
		}
		s.content.Store(uncached)
	}
	m.segments = next
}

func (s *segment) isSmall() bool {
	content := s.content.Load()
	if content == nil || len(*content) > 1 {
		return false
	}
	chunks := (*content)[0].chunks
	return len(chunks) == 0 || len(chunks) == 1 && chunks[0].Rows < pieceRows/2
}

// segmentScanner returns the rows of some segments, and sets the content of those that have none.
type segmentScanner struct {
	ctx      context.Context
	rows     *scanner
	segments []*segment
	// cached has the chunks that are still to be returned.
	cached []*table.Chunk
	// reading is the segment that rows is reading, and pieces what it has read of it, unless that is not to be cached.
	reading *segment
	pieces  []piece
}

// next returns nil at the end.
func (s *segmentScanner) next() (*table.Chunk, error) {
	for {
		switch {
		case len(s.cached) > 0:
			c := s.cached[0]
			s.cached = s.cached[1:]
			return c, nil
		case s.reading != nil:
			if c, err := s.read(); c != nil || err != nil {
				return c, err
			}
		case len(s.segments) == 0:
			return s.rows.next(s.ctx, eval.RowsPerChunk)
		default:
			if content := s.segments[0].content.Load(); content == nil || content == uncached {
				s.reading = s.segments[0]
				s.pieces = []piece{{}}
				s.rows.ranges = []keyRange{s.segments[0].keys}
			} else {
				for _, p := range *content {
					s.cached = append(s.cached, p.chunks...)
				}
			}
			s.segments = s.segments[1:]
		}
	}
}

func (s *segmentScanner) read() (*table.Chunk, error) {
	if s.reading.content.Load() != nil {
		s.pieces = nil
		c, err := s.rows.next(s.ctx, eval.RowsPerChunk)
		if c == nil {
			s.reading = nil
		}
		return c, err
	}
	c, err := s.rows.next(s.ctx, pieceRows)
	switch last := &s.pieces[len(s.pieces)-1]; {
	case err != nil:
	case c == nil:
		last.to = s.reading.keys.to
		s.reading.content.CompareAndSwap(nil, new(s.pieces))
		s.reading = nil
	default:
		last.chunks = append(last.chunks, c)
		last.to = s.rows.nextKey()
		if last.to != nil {
			s.pieces = append(s.pieces, piece{})
		}
	}
	return c, err
}

func (s *segmentScanner) close() { s.rows.close() }
