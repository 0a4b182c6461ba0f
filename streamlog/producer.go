package streamlog

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/weirflow/weir/streamlog/tenant"
)

// producerWindow is the number of batches that an idempotent producer may have in flight, and therefore retry.
const producerWindow = 5

// producer is what a partition remembers of an idempotent producer.
type producer struct {
	_msgpack struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Epoch    int16
	// Recent holds the latest batches, oldest first. It is empty for an unknown producer.
	Recent []sequenced
}

type sequenced struct {
	_msgpack           struct{} `msgpack:",as_array"` //nolint:unused // msgpack reads the tag
	Sequence, Count    int32
	Offset, AppendTime int64
}

func (p producer) latest() sequenced { return p.Recent[len(p.Recent)-1] }

// with returns the producer after one more batch. It reuses the memory of Recent.
//
// A marker with a higher epoch fences a known producer. It counts as a batch without records, after which 0 is next.
func (p producer) with(op appendOp) producer {
	if op.isMarker() {
		if len(p.Recent) == 0 || op.producer.Epoch <= p.Epoch {
			return p
		}
		op.producer.Sequence = 0
		op.count = 0
	}
	if op.producer.Epoch != p.Epoch {
		p.Epoch = op.producer.Epoch
		p.Recent = p.Recent[:0]
	}
	if len(p.Recent) == producerWindow {
		p.Recent = slices.Delete(p.Recent, 0, 1)
	}
	p.Recent = append(p.Recent, sequenced{Sequence: op.producer.Sequence, Count: op.count, Offset: op.offset, AppendTime: op.appendTime})
	return p
}

// trackProducer applies a batch or a marker that has a producer id.
func (s *state) trackProducer(p *partition, op appendOp) {
	known, ok := p.Producers[op.producer.ID]
	if !ok {
		if op.isMarker() {
			return
		}
		if p.Producers == nil {
			p.Producers = map[int64]producer{}
		}
		s.ledgers.producers.Grow(producerKey(op.producer.ID), producerCost)
	}
	p.Producers[op.producer.ID] = known.with(op)
}

func (s *state) chargeProducers(p *partition, each int64) {
	for id := range p.Producers {
		s.ledgers.producers.Grow(producerKey(id), each)
	}
}

// admitProducerLocked charges a producer that is new to a partition to the request's token.
func (l *Log) admitProducerLocked(ctx context.Context, p *partition, id int64) error {
	if id < 0 || p.Producers[id].Recent != nil {
		return nil
	}
	key := producerKey(id)
	ledger := &l.mu.state.ledgers.producers
	if err := l.producersUsedLocked().Admit(l.producersLimit(), tenant.FromContext(ctx), ledger.Growth(key, producerCost)); err != nil {
		l.noteUse() // Other shards may have made room since the latest report.
		return fmt.Errorf("%w: %w; reuse producers instead of creating new ones", ErrUnavailable, err)
	}
	l.claimLocked(ctx, producerOwners, key)
	return nil
}

// checkSequence decides whether a batch is the producer's next one, a retry, or an error. It takes the batches in flight
// into account. As in Kafka, an unknown producer may begin with any sequence number, because its state may have expired,
// unless fromZero is set.
func (p *partition) checkSequence(op appendOp, fromZero bool) (original sequenced, duplicate bool, err error) {
	id := op.producer
	if id.ID < 0 {
		return sequenced{}, false, nil
	}
	var window [producerWindow]sequenced
	known := p.Producers[id.ID]
	known.Recent = append(window[:0], known.Recent...)
	inTxn := p.txns.openIndex(id.ID) >= 0
	for i := range p.inFlight {
		if p.inFlight[i].producer.ID == id.ID {
			inTxn = p.inFlight[i].kind == kindTransactional
			known = known.with(p.inFlight[i])
		}
	}
	var expected int32
	switch {
	case len(known.Recent) == 0 && !fromZero:
		return sequenced{}, false, nil
	case len(known.Recent) == 0:
	case id.Epoch < known.Epoch:
		return sequenced{}, false, fmt.Errorf("%w: producer %d sent epoch %d after epoch %d", ErrProducerFenced, id.ID, id.Epoch, known.Epoch)
	case id.Epoch == known.Epoch:
		for _, r := range known.Recent {
			if r.Sequence == id.Sequence && r.Count == op.count {
				return r, true, nil
			}
		}
		expected = (known.latest().Sequence + known.latest().Count) & math.MaxInt32
	}
	if id.Sequence != expected {
		err = fmt.Errorf("%w: producer %d sent %d, and %d is next", ErrOutOfSequence, id.ID, id.Sequence, expected)
	} else if inTxn && op.kind == kindAppend {
		err = fmt.Errorf("%w: producer %d has an open transaction, and sent a batch that is not transactional", ErrTxnState, id.ID)
	}
	return sequenced{}, false, err
}
