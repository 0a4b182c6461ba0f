package streamlog

import (
	"fmt"
	"math"
	"slices"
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
func (p producer) with(op appendOp) producer {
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
	for i := range p.inFlight {
		if p.inFlight[i].producer.ID == id.ID && !p.inFlight[i].isMarker() {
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
	}
	return sequenced{}, false, err
}
