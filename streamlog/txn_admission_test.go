package streamlog

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

var commitPartitions = []Partition{{"s", 0}, {"s", 1}, {"s", 2}}

// spreadProducer writes each value to each partition of a commitRig.
type spreadProducer struct {
	TxnProducer
	rig      *commitRig
	sequence int32
}

func (r *commitRig) newProducer(version2 bool) *spreadProducer {
	p := &spreadProducer{TxnProducer: TxnProducer{"id", NoEpoch, version2}, rig: r}
	epoch, err := r.Root().InitProducer(r.t.Context(), p.TxnProducer, time.Minute)
	r.must(err)
	p.ProducerEpoch = epoch
	return p
}

func (p *spreadProducer) send(index int32, value string) error {
	b := build(batch.Producer{ID: p.ID, Epoch: p.Epoch, Sequence: p.sequence}, value).InTransaction()
	return p.rig.persist(func() error { return p.rig.produce(p.TxnProducer, index, b) })
}

func (p *spreadProducer) write(value string) (err error) {
	r := p.rig
	if !p.Version2 {
		err = r.persist(func() error { return r.root().AddToTxn(r.t.Context(), p.TxnProducer, commitPartitions) })
	}
	err = errors.Join(err, p.send(1, value), p.send(2, value), p.send(0, value))
	p.sequence++
	return err
}

func (p *spreadProducer) end(outcome TxnState) error {
	return p.rig.persist(func() error {
		next, err := p.rig.root().EndTxn(p.rig.t.Context(), p.TxnProducer, outcome)
		if err == nil && next != p.ProducerEpoch {
			p.ProducerEpoch = next
			p.sequence = 0
		}
		return err
	})
}

func TestTxnAcrossShardsSurvivesFaults(t *testing.T) {
	for _, version2 := range []bool{false, true} {
		t.Run(fmt.Sprint("version2=", version2), func(t *testing.T) {
			atEachStep(t, nil, nil, func(r *commitRig, disturb func(func() error)) {
				p := r.newProducer(version2)
				addOffset := func() error {
					return r.root().CommitOffsetsInTxn(r.t.Context(), p.TxnProducer, "group", map[Partition]Offset{{"s", 1}: {Offset: 7}}, nil)
				}
				disturb(func() error {
					return errors.Join(p.write("aborted"), p.end(TxnAborted), p.write("a"), r.persist(addOffset), p.end(TxnCommitted), r.checkStable(4))
				})
				r.expectEverywhere("a")
				if got := r.Root().Offsets("group"); got[Partition{"s", 1}].Offset != 7 {
					r.t.Errorf("the group has the offsets %v", got)
				}
			})
		})
	}
}

func TestShardRefusesWritesOutsideTheirTxn(t *testing.T) {
	withCommitRig(t, nil, nil, func(r *commitRig) {
		p := r.newProducer(false)
		r.fails(p.send(1, "early"), ErrTxnState)
		r.must(p.write("a"))
		misnamed := *p
		misnamed.Name = "other"
		r.fails(misnamed.send(1, "misnamed"), ErrUnknownTxn)
		r.must(p.end(TxnCommitted))
		r.fails(p.send(1, "late"), ErrTxnState)

		r.must(p.write("fenced"))
		next := r.newProducer(true)
		r.fails(p.send(1, "fenced"), ErrProducerFenced)

		r.must(next.write("timed out"))
		r.advance(2 * time.Minute)
		r.fails(next.send(2, "timed out"), ErrProducerFenced)
		r.must(r.checkStable(6))
		r.expectEverywhere("a")
	})
}

func TestEndTxnWaitsForAllShards(t *testing.T) {
	withCommitRig(t, nil, nil, func(r *commitRig) {
		p := r.newProducer(false)
		r.must(p.write("a"))
		r.Stop(2)
		r.fails(p.end(TxnCommitted), ErrTxnEnding)
		r.Restart(Root)
		r.fails(p.end(TxnCommitted), ErrTxnEnding)
		r.fails(r.Root().AddToTxn(r.t.Context(), p.TxnProducer, commitPartitions), ErrTxnEnding)
		if status, _ := r.Root().Txn(p.Name); status.State != TxnCommitting {
			r.t.Errorf("the state is %s", status.State)
		}
		r.Start(2)
		r.must(p.end(TxnCommitted))
		r.expectEverywhere("a")
	})
}

func TestAdmittedTxnWritesWithoutTheRoot(t *testing.T) {
	withCommitRig(t, nil, nil, func(r *commitRig) {
		p := r.newProducer(true)
		r.Log(1).JoinTxn(r.t.Context(), p.TxnProducer, commitPartitions)
		r.Stop(Root)
		r.restartFromSnapshot(1)
		r.must(p.send(1, "a"))
		r.fails(p.send(2, "a"), ErrUnavailable)
		r.Start(Root)
		r.must(errors.Join(p.write("a"), p.end(TxnCommitted)))
		r.expectEverywhere("a")
	})
}
