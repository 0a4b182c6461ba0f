package topn

import (
	"strings"

	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/state/rows"
)

// ranking is the sorted state of one partition of a [topN], with a cursor.
//
// Rows are sorted by their entries. An entry is a sort key followed by the row, which breaks ties so that the result does
// not depend on the order of arrival. Whole entries would put the rows into the index, so the order of a row is only as
// much of its entry as distinguishes it from the next one, and usually no more than the sort key:
//
//	entry    sort key · row
//	order    sort key · a prefix of the row · 0xff
//
// Each order is greater than its own entry and less than the next entry. A search for an entry therefore ends at the only
// row that can be equal to it, however many rows tie. That row is read only if the entry has the prefix too.
//
// Rows that have the same rank are peers. Their peer key is the sort key for rank and dense_rank, and the order for
// row_number, whose rows have no peers. Their weight is the number of ranks that they occupy.
type ranking struct {
	ties  bool // rank or dense_rank
	dense bool

	table  *rows.Table
	ranks  *ordered.Multisets // the weight of each peer key; nil unless [topNSpec.counted]
	expiry *base.Expiry       // nil unless single rows expire

	key           rows.Key
	weights       ordered.Set // of key, in ranks
	cursor, probe *rows.Cursor
	valid         bool // the cursor has not passed the last row

	order, peer []byte // see orderOf and peerKey
	// unmatched indicates that a row was deleted that was not stored.
	unmatched bool
}

const (
	// orderEnd is the last byte of an order. No row begins with it.
	orderEnd = "\xff"
	// afterPeers, appended to a sort key, gives a string between the orders of its rows and all greater ones.
	afterPeers = orderEnd + ordered.Successor
)

// The counts of a stored row are its copies and, if there are peers, the length of the row's prefix in the order.
const copiesCount, prefixCount = 0, 1

// rankChange is an insertion (count > 0) or a retraction (count < 0) of copies of a row.
type rankChange struct {
	entry string
	row   string // which the output may reference
	count int64
}

func (c *rankChange) sortKey() string { return c.entry[:len(c.entry)-len(c.row)] }

// enter selects a partition. It must be called again after a step of the store.
func (r *ranking) enter(k rows.Key) {
	r.key = k
	if r.ranks != nil {
		r.weights = r.ranks.Of(k.Hash, k.Key)
	}
}

func (r *ranking) seek(from string) { r.valid = r.cursor.Seek(r.key, from) }
func (r *ranking) next()            { r.valid = r.valid && r.cursor.Next() }
func (r *ranking) copies() int64    { return r.cursor.Counts()[copiesCount] }

// atPeer reports whether the cursor is at a row with a sort key.
func (r *ranking) atPeer(sortKey string) bool {
	return r.valid && strings.HasPrefix(r.cursor.Order(), sortKey)
}

// peerKey returns the peer key at the cursor. It is valid until it is called for another one.
func (r *ranking) peerKey() string {
	key := r.cursor.Order()
	if r.ties {
		key = key[:len(key)-len(orderEnd)-int(r.cursor.Counts()[prefixCount])]
	}
	r.peer = append(r.peer[:0], key...)
	return rowenc.Lent(r.peer)
}

// skipPeers moves the cursor from the first row with a sort key past the last one, and returns their weight. It may stop
// among them when the weight has reached enough.
func (r *ranking) skipPeers(sortKey string, enough int64) (weight int64) {
	switch {
	case r.dense:
		weight = 1
	case r.ranks != nil:
		weight = r.weights.Count(sortKey)
	default:
		for ; weight < enough && r.atPeer(sortKey); r.next() {
			weight += r.copies()
		}
		return weight
	}
	r.next()
	if r.atPeer(sortKey) {
		r.order = append(append(r.order[:0], sortKey...), afterPeers...)
		r.seek(rowenc.Lent(r.order))
	}
	return weight
}

// keyAt returns the greatest peer key whose rank is at most the given one, which is valid until the next call of a
// method. It returns false if the partition is too small to fill that rank.
func (r *ranking) keyAt(rank int64) (key string, ok bool) {
	if r.ranks != nil {
		return r.weights.Select(rank - 1)
	}
	for r.seek(""); r.valid; {
		weight := int64(1)
		if !r.dense {
			weight = r.copies()
		}
		rank -= weight
		switch {
		case rank <= 0:
			return r.peerKey(), true
		case r.dense:
			r.skipPeers(r.peerKey(), 1)
		default:
			r.next()
		}
	}
	return "", false
}

// place says where an entry belongs, relative to the row at the cursor.
type place struct {
	found   bool // it is that row's
	follows bool // it comes after that row, and not before it
	// prefix is the number of bytes of the new row that its order needs.
	prefix int
}

// distinguishing returns the length of the shortest prefix of a that b does not begin with, or else len(a)+1.
func distinguishing(a, b string) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n + 1
}

// locate finds the place of a change, and makes room for an insertion. The cursor must be at the first order that is not
// less than the entry. Without verify, a retraction is taken to match the only row that it can match.
func (r *ranking) locate(c rankChange, verify bool) place {
	sortKey := c.sortKey()
	if !r.atPeer(sortKey) {
		return place{}
	}
	order := r.cursor.Order()
	prefix := order[len(sortKey) : len(order)-len(orderEnd)]
	switch {
	case !strings.HasPrefix(c.row, prefix):
		return place{prefix: distinguishing(c.row, prefix)}
	case c.count < 0:
		return place{found: !verify || r.cursor.HasRow(c.row)}
	}
	switch stored := r.cursor.Row(); {
	case stored == c.row || stored == "": // An empty row means that the store has failed.
		return place{found: true}
	case c.row < stored:
		return place{prefix: distinguishing(c.row, stored)}
	default:
		r.lengthen(sortKey, stored, distinguishing(stored, c.row))
		return place{follows: true, prefix: len(prefix)}
	}
}

// orderOf returns an order with at least prefix bytes of a row, which is valid until the next call, and its counts.
func (r *ranking) orderOf(sortKey, row string, prefix int, copies int64) (string, rows.Counts) {
	for prefix < len(row) && row[prefix] == orderEnd[0] { // The order must be greater than the entry.
		prefix++
	}
	r.order = append(append(append(r.order[:0], sortKey...), row[:prefix]...), orderEnd...)
	counts := rows.Counts{copiesCount: copies}
	if r.ties {
		counts[prefixCount] = int64(prefix)
	}
	return rowenc.Lent(r.order), counts
}

// lengthen gives the row at the cursor an order with a longer prefix, which leaves room for another row after it.
func (r *ranking) lengthen(sortKey, row string, prefix int) {
	copies := r.copies()
	order, counts := r.orderOf(sortKey, row, prefix, copies)
	if r.ranks != nil && !r.ties {
		r.weights.Add(order, copies)
		r.weights.Add(r.cursor.Order(), -copies)
	}
	r.expiry.Rename(r.key.Hash, r.key.Key, r.cursor.Order(), order)
	r.cursor.Move(r.key, order, counts)
}

// add searches for the place of a change and applies it.
func (r *ranking) add(c rankChange, verify bool) (before, after int64) {
	r.seek(c.entry)
	return r.apply(c, r.locate(c, verify))
}

// apply makes a change at its place, and returns the copies of the row. If they differ, the cursor is at the row. It
// ignores the deletion of copies that are not stored.
func (r *ranking) apply(c rankChange, p place) (before, after int64) {
	if p.found {
		before = r.copies()
	}
	after = max(before+c.count, 0)
	r.unmatched = r.unmatched || before+c.count < 0
	switch {
	case p.found:
		r.setCopies(after)
	case after > 0:
		order, counts := r.orderOf(c.sortKey(), c.row, p.prefix, after)
		r.cursor.Put(r.key, order, c.row, counts)
		r.expiry.Touch(r.key.Hash, r.key.Key, order)
		if r.ranks != nil {
			r.weigh(r.peerKey(), after)
		}
	}
	return before, after
}

// setCopies changes or deletes the row at the cursor.
func (r *ranking) setCopies(copies int64) {
	var key string
	if r.ranks != nil {
		key = r.peerKey()
	}
	counts := r.cursor.Counts()
	added := copies - counts[copiesCount]
	if copies == 0 {
		r.expiry.Forget(r.key.Hash, r.key.Key, r.cursor.Order())
		r.cursor.Delete()
	} else {
		r.expiry.Touch(r.key.Hash, r.key.Key, r.cursor.Order())
		counts[copiesCount] = copies
		r.cursor.SetCounts(counts)
	}
	if r.ranks != nil {
		r.weigh(key, added)
	}
}

// weigh updates the weight of a peer key, to which rows have been added or from which they have been deleted.
func (r *ranking) weigh(key string, added int64) {
	if r.dense {
		present := added > 0 || r.probe.Seek(r.key, key) && strings.HasPrefix(r.probe.Order(), key)
		added = int64(function.Bit(present)) - r.weights.Count(key)
	}
	r.weights.Add(key, added)
}

// deleteFrom deletes the rows from an order on, which must not separate peers.
func (r *ranking) deleteFrom(start string) {
	if r.cursor.Seek(r.key, start) {
		r.cursor.DeleteRest()
	}
	if r.ranks != nil {
		r.weights.DeleteFrom(start)
	}
}

func (r *ranking) clear() {
	r.table.Clear(r.key)
	if r.ranks != nil {
		r.weights.Clear()
	}
}
