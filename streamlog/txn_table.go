package streamlog

import (
	"cmp"
	"fmt"
	"math"
	"slices"
)

// ProducerEpoch identifies one incarnation of a transactional producer.
type ProducerEpoch struct {
	ID    int64 `msgpack:"id"`
	Epoch int16 `msgpack:"epoch"`
}

// NoEpoch is the identity of a producer that has not been initialised.
var NoEpoch = ProducerEpoch{-1, -1}

// next returns the next epoch or, if the epochs are exhausted, the first one of another id.
func (p ProducerEpoch) next(unused int64) ProducerEpoch {
	if p.Epoch >= math.MaxInt16-1 {
		return ProducerEpoch{ID: unused}
	}
	return ProducerEpoch{p.ID, p.Epoch + 1}
}

// TxnProducer is the sender of a transactional request.
type TxnProducer struct {
	// Name is the transactional id.
	Name string
	ProducerEpoch
	// Version2 selects the protocol of KIP-890: writes join the transaction implicitly, and each transaction has its own epoch.
	Version2 bool
}

// TxnState is the state of a producer's latest transaction, as Kafka names it.
type TxnState string

// The states.
const (
	TxnEmpty     TxnState = "Empty"
	TxnOngoing   TxnState = "Ongoing"
	TxnCommitted TxnState = "CompleteCommit"
	TxnAborted   TxnState = "CompleteAbort"
	// These two are never stored. They are reported while a shard has yet to confirm its markers.
	TxnCommitting TxnState = "PrepareCommit"
	TxnAborting   TxnState = "PrepareAbort"
)

// TxnStatus is what the log stores about a transactional id, apart from the contents of its transaction.
type TxnStatus struct {
	Producer ProducerEpoch `msgpack:"producer"`
	// Previous may repeat the request that has raised its epoch, until the next transaction begins.
	Previous      ProducerEpoch `msgpack:"previous"`
	TimeoutMillis int64         `msgpack:"timeout"`
	State         TxnState      `msgpack:"state"`
	// Since is when the state was entered.
	Since int64 `msgpack:"since"`
}

// txn is a transactional id with its open transaction. It is also the command that changes one: with the state Ongoing,
// the command adds its partitions and offsets; with no state, it deletes the id; otherwise it ends any open transaction.
type txn struct {
	Name       string          `msgpack:"name"`
	Status     TxnStatus       `msgpack:"status"`
	Partitions []partitionID   `msgpack:"partitions,omitempty"`
	Offsets    []offsetsChange `msgpack:"offsets,omitempty"`
}

// contentBytes estimates the memory of the partitions and offsets.
func (t *txn) contentBytes() int64 {
	n := 32 * int64(len(t.Partitions))
	for _, c := range t.Offsets {
		n += 128 + int64(len(t.Name)+len(c.Group))
		for _, o := range c.Put {
			n += 2 * o.cost()
		}
	}
	return n
}

func (t *txn) find(id partitionID) (int, bool) {
	return slices.BinarySearchFunc(t.Partitions, id, func(a, b partitionID) int {
		return cmp.Or(cmp.Compare(a.Stream, b.Stream), cmp.Compare(a.Index, b.Index))
	})
}

// txnTable is the core of the transaction coordinator. Its methods other than apply only decide: they return the command
// for a request, or nil if the request changes nothing.
type txnTable struct {
	all, ongoing map[string]*txn
	staged       stagedOffsets
}

func newTxnTable() *txnTable {
	return &txnTable{all: map[string]*txn{}, ongoing: map[string]*txn{}, staged: stagedOffsets{}}
}

func (s *state) applyTxn(c *txn) {
	for _, committed := range s.txns.apply(c) {
		s.changeOffsets(&committed)
	}
	ids := &s.ledgers.txnIDs
	if c.Status.State == "" {
		ids.Grow(c.Name, -ids.Size(c.Name))
	} else if ids.Size(c.Name) == 0 {
		ids.Grow(c.Name, txnIDCost)
	}
	if open := &s.ledgers.openTxns; c.Status.State == TxnOngoing {
		open.Set(c.Name, ids.Owner(c.Name), open.Size(c.Name)+c.contentBytes())
	} else {
		open.Set(c.Name, "", 0)
	}
}

// apply returns the offsets that the command commits.
func (s *txnTable) apply(c *txn) (committed []offsetsChange) {
	t := s.all[c.Name]
	if t != nil && c.Status.State != TxnOngoing {
		committed = s.staged.end(t, c.Status.State == TxnCommitted)
	}
	delete(s.ongoing, c.Name)
	if c.Status.State == "" {
		delete(s.all, c.Name)
		return nil
	} else if t == nil || c.Status.State != TxnOngoing {
		t = &txn{Name: c.Name}
	}
	for _, id := range c.Partitions {
		if at, found := t.find(id); !found {
			t.Partitions = slices.Insert(t.Partitions, at, id)
		}
	}
	for _, change := range c.Offsets {
		s.staged.add(c.Name, change)
	}
	t.Status = c.Status
	t.Offsets = append(t.Offsets, c.Offsets...)
	s.all[c.Name] = t
	if t.Status.State == TxnOngoing {
		s.ongoing[c.Name] = t
	}
	return committed
}

// owned returns a transactional id if the producer is its current owner.
func (s *txnTable) owned(by TxnProducer) (*txn, error) {
	switch t := s.all[by.Name]; {
	case t == nil || by.ID < 0 || t.Status.Producer.ID != by.ID && t.Status.Previous.ID != by.ID:
		return nil, fmt.Errorf("%w: %.100q does not have the producer id %d; initialise the producer again", ErrUnknownTxn, by.Name, by.ID)
	case t.Status.Producer != by.ProducerEpoch:
		return nil, fmt.Errorf("%w: another producer has taken over the transactional id %.100q, or its transaction has ended or timed out",
			ErrProducerFenced, by.Name)
	default:
		return t, nil
	}
}

// initialise gives a transactional id a new epoch, and aborts its transaction. A producer that names its own epoch must
// still own the id.
func (s *txnTable) initialise(by TxnProducer, timeout, now, unused int64) (*txn, error) {
	c := &txn{Name: by.Name, Status: TxnStatus{ProducerEpoch{ID: unused}, by.ProducerEpoch, timeout, TxnEmpty, now}}
	switch t := s.all[by.Name]; {
	case t == nil:
	case by.ID < 0 && t.Status.State == TxnOngoing: // As in Kafka, the abort takes an epoch of its own.
		c.Status.Producer = t.Status.Producer.next(unused).next(unused)
	case by.ID < 0, by.ProducerEpoch == t.Status.Producer:
		c.Status.Producer = t.Status.Producer.next(unused)
	case by.ProducerEpoch == t.Status.Previous:
		c.Status.Producer = t.Status.Producer
	default:
		return nil, fmt.Errorf("%w: another producer has taken over the transactional id %.100q", ErrProducerFenced, by.Name)
	}
	return c, nil
}

// extend adds partitions and offsets to a transaction. Unless the request may begin one, it must be open and have the partitions.
func (s *txnTable) extend(by TxnProducer, mayBegin bool, partitions []partitionID, offsets []offsetsChange, now int64) (c *txn, _ error) {
	t, err := s.owned(by)
	if err != nil {
		return nil, err
	}
	var added []partitionID
	for _, id := range partitions {
		if _, found := t.find(id); !found {
			added = append(added, id)
		}
	}
	status := t.Status
	open := t.Status.State == TxnOngoing
	switch {
	case !mayBegin && (!open || added != nil):
		return nil, fmt.Errorf("%w: %.100q has no open transaction that includes this partition or group", ErrTxnState, by.Name)
	case open && added == nil && offsets == nil:
		return c, nil
	case !open:
		status.State = TxnOngoing
		status.Since = now
		status.Previous = NoEpoch
	}
	return &txn{Name: by.Name, Status: status, Partitions: added, Offsets: offsets}, nil
}

// end commits or aborts a transaction.
func (s *txnTable) end(by TxnProducer, outcome TxnState, now, unused int64) (c *txn, _ error) {
	if t := s.all[by.Name]; t != nil && by.Version2 && by.ID >= 0 && t.Status.Previous == by.ProducerEpoch && t.Status.State == outcome {
		return c, nil
	}
	t, err := s.owned(by)
	switch {
	case err != nil:
		return nil, err
	case t.Status.State == TxnOngoing, by.Version2 && outcome == TxnAborted: // The client may not know whether a write has arrived.
	case t.Status.State == outcome && !by.Version2:
		return c, nil
	default:
		return nil, fmt.Errorf("%w: %.100q has no open transaction, but the state %s", ErrTxnState, by.Name, t.Status.State)
	}
	c = &txn{Name: by.Name, Status: t.Status}
	c.Status.State = outcome
	c.Status.Since = now
	if by.Version2 {
		c.Status.Producer, c.Status.Previous = by.next(unused), by.ProducerEpoch
	}
	return c, nil
}
