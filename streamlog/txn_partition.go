package streamlog

import (
	"slices"
	"sort"

	"github.com/weirflow/weir/streamlog/batch"
)

// partitionTxns is what a partition knows about producers' transactions.
type partitionTxns struct {
	// Open is sorted by offset.
	Open []openTxn `msgpack:"open,omitempty"`
	// Aborted is only appended to or resliced, so a copy remains valid without the lock.
	Aborted abortedTxns `msgpack:"aborted,omitempty"`
}

type openTxn struct {
	_msgpack                    struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Producer, First, AppendTime int64
}

// AbortedTxn is the part of an aborted transaction that is in one partition.
type AbortedTxn struct {
	_msgpack struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	// First is the offset of the first record, and Last that of the marker.
	Producer, First, Last int64
	// Stable is an offset before which neither this transaction nor one that ends later has records.
	Stable int64
}

// abortedTxns is sorted by Last.
type abortedTxns []AbortedTxn

func (all abortedTxns) from(offset int64) abortedTxns {
	return all[sort.Search(len(all), func(i int) bool { return all[i].Last >= offset }):]
}

// near returns a superset of the transactions that overlap a range.
func (all abortedTxns) near(r Range) abortedTxns {
	all = all.from(r.Start)
	return all[:sort.Search(len(all), func(i int) bool { return all[i].Stable >= r.End })]
}

func (all abortedTxns) overlapping(r Range) []AbortedTxn {
	return slices.DeleteFunc(slices.Clone(all.near(r)), func(a AbortedTxn) bool { return a.First >= r.End })
}

// contain reports whether a batch has records of an aborted transaction.
func (all abortedTxns) contain(b batch.Batch) bool {
	if b.Transactional() && !b.Control() {
		for _, a := range all.near(Range{b.Offset(), b.End()}) {
			if a.Producer == b.Producer().ID {
				return a.First <= b.Offset()
			}
		}
	}
	return false
}

// stable returns the last stable offset, before which all transactions are decided.
func (p *partition) stable() int64 {
	if len(p.txns.Open) > 0 {
		return max(p.Start, p.txns.Open[0].First)
	}
	return p.End
}

// openIndex returns the index of a producer's open transaction, or -1.
func (t *partitionTxns) openIndex(producer int64) int {
	return slices.IndexFunc(t.Open, func(o openTxn) bool { return o.Producer == producer })
}

// trackTxn applies a transactional batch or a marker.
func (s *state) trackTxn(p *partition, op appendOp) {
	if op.isMarker() {
		delete(p.staging.admitted, op.producer.ID)
	}
	t := &p.txns
	switch at := t.openIndex(op.producer.ID); {
	case at < 0 && op.kind == kindTransactional:
		t.Open = append(t.Open, openTxn{Producer: op.producer.ID, First: op.offset, AppendTime: op.appendTime})
	case at >= 0 && op.isMarker():
		if op.kind == kindAbort {
			t.Aborted = append(t.Aborted, AbortedTxn{Producer: op.producer.ID, First: t.Open[at].First, Last: op.offset, Stable: t.Open[0].First})
			s.aborted++
		}
		t.Open = slices.Delete(t.Open, at, at+1)
	}
}

// forgetAborted drops the aborted transactions that end before an offset, whose records must have been deleted.
func (s *state) forgetAborted(p *partition, before int64) {
	rest := p.txns.Aborted.from(before)
	s.aborted -= len(p.txns.Aborted) - len(rest)
	if len(rest) == 0 {
		rest = nil
	}
	p.txns.Aborted = rest
}
