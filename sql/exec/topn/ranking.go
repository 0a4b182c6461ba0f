package topn

import (
	"strings"

	"github.com/weirflow/weir/sql/exec/base"
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/ordered"
	"github.com/weirflow/weir/sql/rowenc"
	"github.com/weirflow/weir/sql/sortkey"
)

// ranking is the sorted state of one partition of a [topN]. Its values are entries (see [sortkey.FinishEntry]), in which
// the row breaks ties, so the result does not depend on the order of arrival.
//
// Rows that have the same rank are peers. The peer key of an entry is its sort key for rank and dense_rank, and the
// whole entry for row_number, whose rows have no peers.
type ranking struct {
	ties    bool // rank or dense_rank
	dense   bool
	indexed bool // peers is maintained
	rows    ordered.Set
	peers   ordered.Set // each distinct sort key once
	buffer  []byte
	expiry  *base.Expiry // nil unless single rows expire
	// unmatched indicates that a row was deleted that was not stored.
	unmatched bool
}

// afterPeers, appended to a peer key, gives a string between the key's entries and all greater ones.
const afterPeers = "\xff"

func (r *ranking) peerKey(entry string) string {
	if r.ties {
		entry, _ = sortkey.SplitEntry(entry)
	}
	return entry
}

// rank returns the rank that the first row with a peer key has, or would have.
// Without an index, a dense rank is exact only up to atMost, and is otherwise some greater number.
func (r *ranking) rank(key string, atMost int64) int64 {
	switch {
	case !r.dense:
		return r.rows.Rank(key) + 1
	case r.indexed:
		return r.peers.Rank(key) + 1
	}
	rank := int64(1)
	for c := r.rows.Seek(""); rank <= atMost && c.Valid() && c.Value() < key; r.skipPeers(&c) {
		rank++
	}
	return rank
}

// skipPeers advances a cursor to the next sort key.
func (r *ranking) skipPeers(c *ordered.Cursor) {
	key := r.peerKey(c.Value())
	c.Next()
	if c.Valid() && strings.HasPrefix(c.Value(), key) {
		r.buffer = append(append(r.buffer[:0], key...), afterPeers...)
		*c = r.rows.Seek(rowenc.Lent(r.buffer))
	}
}

// keyAt returns the greatest peer key whose rank is at most the given one. It returns false if the partition is too
// small to fill that rank.
func (r *ranking) keyAt(rank int64) (key string, ok bool) {
	switch {
	case r.indexed:
		return r.peers.Select(rank - 1)
	case r.dense:
		c := r.rows.Seek("")
		for ; rank > 1 && c.Valid(); rank-- {
			r.skipPeers(&c)
		}
		if ok = c.Valid(); ok {
			key = c.Value()
		}
	default:
		key, ok = r.rows.Select(rank - 1)
	}
	if !ok {
		return "", false
	}
	return r.peerKey(key), true
}

// add inserts or deletes copies of an entry. It ignores the deletion of a row that is not stored.
func (r *ranking) add(entry string, n int64) {
	previous := r.rows.Add(entry, n)
	if previous+n < 0 {
		r.rows.Add(entry, -(previous + n))
		r.unmatched = true
	}
	if r.expiry != nil {
		r.trackEntry(entry, previous+n)
	}
	if r.indexed && (previous > 0) != (previous+n > 0) {
		key := r.peerKey(entry)
		c := r.rows.Seek(key)
		present := c.Valid() && strings.HasPrefix(c.Value(), key)
		r.peers.Add(key, int64(function.Bit(present))-r.peers.Count(key))
	}
}

func (r *ranking) deleteFrom(start string) {
	r.rows.DeleteFrom(start)
	if r.indexed {
		r.peers.DeleteFrom(start)
	}
}

func (r *ranking) clear() {
	r.rows.Clear()
	if r.indexed {
		r.peers.Clear()
	}
}

// rankedRow is a row of the result.
type rankedRow struct {
	row  string // which the output may reference
	rank int64
}

// ranks assigns consecutive numbers in [first, end) to those copies of an entry that are in the result. For row_number
// these are their ranks.
func (r *ranking) ranks(rank, count, limit int64) (first, end int64) {
	switch {
	case rank > limit:
		return rank, rank
	case r.ties:
		return rank, rank + count
	}
	return rank, min(rank+count, limit+1)
}

// ranked returns the copy of a row that has a number from [ranking.ranks].
func (r *ranking) ranked(row string, first, number int64) rankedRow {
	if r.ties {
		return rankedRow{row, first}
	}
	return rankedRow{row, number}
}

// rankCursor iterates over entries together with their ranks.
type rankCursor struct {
	ordered.Cursor
	ranking   *ranking
	rank      int64 // of the first copy of the current entry
	preceding int64 // rows before the current entry
}

// scan returns a cursor at the first entry that is not less than from. The caller supplies that entry's position.
func (r *ranking) scan(rows *ordered.Set, from string, rank, preceding int64) rankCursor {
	return rankCursor{Cursor: rows.Seek(from), ranking: r, rank: rank, preceding: preceding}
}

func (c *rankCursor) next() {
	r, previous := c.ranking, c.Value()
	c.preceding += c.Count()
	c.Next()
	switch {
	case !c.Valid() || r.ties && r.peerKey(c.Value()) == r.peerKey(previous):
	case r.dense:
		c.rank++
	default:
		c.rank = c.preceding + 1
	}
}
