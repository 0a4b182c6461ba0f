package extsort

import "bytes"

// source is a sorted sequence of entries.
type source interface {
	// next reads the next entry, which is valid until the following call. It returns false at the end.
	next(e *Entry) (bool, error)
}

// Iterator merges sorted sources with a tree of losers: each inner node stores the source that lost there, so finding
// the next entry takes one comparison per level.
type Iterator struct {
	sources []source
	heads   []Entry
	ended   []bool
	losers  []int // losers[0] is the winner
	started bool
}

func newIterator(sources []source) *Iterator {
	n := len(sources)
	return &Iterator{sources: sources, heads: make([]Entry, n), ended: make([]bool, n), losers: make([]int, n)}
}

// less reports whether the head of source i sorts before that of source j. The earlier source wins a tie.
func (it *Iterator) less(i, j int) bool {
	x, y := &it.heads[i], &it.heads[j]
	if x.prefix != y.prefix {
		return x.prefix < y.prefix
	}
	if it.ended[i] || it.ended[j] {
		return !it.ended[i]
	}
	if order := bytes.Compare(x.Key, y.Key); order != 0 {
		return order < 0
	}
	return i < j
}

func (it *Iterator) advance(i int) error {
	more, err := it.sources[i].next(&it.heads[i])
	if !more {
		it.ended[i] = true
		it.heads[i] = Entry{prefix: ^uint64(0)}
		it.sources[i] = nil
	}
	return err
}

// start reads the first entry of each source and builds the tree.
func (it *Iterator) start() error {
	it.started = true
	n := len(it.sources)
	winners := make([]int, 2*n)
	for i := range n {
		if err := it.advance(i); err != nil {
			return err
		}
		winners[n+i] = i
	}
	for node := n - 1; node > 0; node-- {
		a, b := winners[2*node], winners[2*node+1]
		if it.less(b, a) {
			a, b = b, a
		}
		winners[node], it.losers[node] = a, b
	}
	it.losers[0] = winners[1]
	return nil
}

// Next returns the next entry, which is valid until the following call, or nil at the end. It must not be called after
// an error.
func (it *Iterator) Next() (*Entry, error) {
	n := len(it.sources)
	switch {
	case n == 0:
		return nil, nil
	case !it.started:
		if err := it.start(); err != nil {
			return nil, err
		}
	case !it.ended[it.losers[0]]:
		winner := it.losers[0]
		if err := it.advance(winner); err != nil {
			return nil, err
		}
		for node := (n + winner) / 2; node > 0; node /= 2 {
			if loser := it.losers[node]; it.less(loser, winner) {
				winner, it.losers[node] = loser, winner
			}
		}
		it.losers[0] = winner
	}
	if winner := it.losers[0]; !it.ended[winner] {
		return &it.heads[winner], nil
	}
	return nil, nil
}

// Blocks passes the remaining entries to emit, in blocks of at most size bytes. A larger entry is a block of its own. A
// block is valid only during the call.
func (it *Iterator) Blocks(size int, emit func(block []byte) error) error {
	var block []byte
	for {
		e, err := it.Next()
		if err != nil {
			return err
		}
		if len(block) > 0 && (e == nil || len(block)+len(e.encoded) > size) {
			if err := emit(block); err != nil {
				return err
			}
			block = block[:0]
		}
		if e == nil {
			return nil
		}
		block = append(block, e.encoded...)
	}
}
