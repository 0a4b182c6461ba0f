package kafka

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/engine/afterrestore"
)

// claim is Recover, once.
func (c *committer) claim(ctx context.Context, restored flow.Epoch) error {
	s, err := c.session(ctx, c.own)
	if err != nil {
		return err
	}
	ctx, done := s.guard(ctx)
	defer done()
	m := mark{attempt: c.ctx.Attempt, epoch: restored, nonce: c.nonce, topic: c.topic}
	if c.topic != "" {
		// A topic that is not there is told before the brokers keep anything of us.
		if m.id, err = c.topicID(ctx, s.admin, c.topic); err != nil {
			return err
		}
	}
	if err := c.seize(ctx, s); err != nil {
		return err
	}
	if err := afterrestore.Check(ctx, fmt.Sprintf("topic %q", s.mark.topic), s.mark.epoch, restored); err != nil {
		return err
	}
	if s.mark.attempt > c.ctx.Attempt {
		c.ctx.Log.Info("kafka: the sink was last written by a run of the job with a higher attempt number; was that run's checkpoint directory abandoned?",
			"sink", c.ctx.Name, "group", s.group, "attempt", c.ctx.Attempt, "was", s.mark.attempt)
	}
	if s.mark.nonce != c.nonce { // and not of an earlier try
		c.before = s.mark
	}
	if m.topic == "" && s.mark.topic != "" {
		m.topic = s.mark.topic
		m.partition = s.mark.partition
		if m.id, err = c.topicID(ctx, s.admin, m.topic); err != nil {
			return err
		}
	}
	if m.topic == "" {
		// Messages name the topics and none has been written: the mark comes with the
		// first epoch.
		return nil
	}
	if old := s.mark.topic; old != "" && old != m.topic {
		// The sink has another topic now. A mark that stays behind could be the newer one.
		gone := s.mark
		gone.attempt = 0
		gone.epoch = 0
		gone.nonce = c.nonce
		if err := s.putMark(ctx, gone); err != nil {
			return err
		}
	}
	if err := s.putMark(ctx, m); err != nil {
		return err
	}
	s.mark, c.kept[c.own] = m, m
	return c.step("claimed")
}

// write writes one epoch of an origin in a transaction, unless the mark covers it.
func (c *committer) write(ctx context.Context, o origin, at mark, parts []staged) error {
	s, err := c.session(ctx, o)
	if err != nil {
		return err
	}
	ctx, done := s.guard(ctx)
	defer done()
	if s.mark.topic != "" { // what is written stays so: nobody needs to be fenced off
		if done, err := c.written(s, o, at); done || err != nil {
			return err
		}
	}
	if err := c.seize(ctx, s); err != nil {
		return err
	}
	if done, err := c.written(s, o, at); done || err != nil {
		return err
	}
	at.nonce = s.mark.nonce
	at.topic = s.mark.topic
	at.partition = s.mark.partition
	at.id = s.mark.id
	if o == c.own && c.claimed {
		at.nonce = c.nonce
	}
	if at.nonce == "" {
		at.nonce = "-"
	}
	if at.topic == "" {
		if at.topic = c.topic; at.topic == "" {
			at.topic = parts[0].Topics[0].Name
		}
		if at.id, err = c.topicID(ctx, s.admin, at.topic); err != nil {
			return err
		}
	}
	if err := c.transact(ctx, s, at, parts); err != nil {
		return err
	}
	s.mark, c.kept[o] = at, at
	return c.step("ended")
}

// written reports whether the epoch has been written, as far as the session knows.
func (c *committer) written(s *session, o origin, at mark) (bool, error) {
	mine := o == c.own && c.claimed
	if s.mark.topic != "" {
		if mine && s.mark.nonce != c.nonce {
			return false, fmt.Errorf("%w: according to consumer group %q (attempt %d, checkpoint %d; this is attempt %d); only one instance of a job may run at a time, so give the other instance a different name",
				ErrReplaced, s.group, s.mark.attempt, s.mark.epoch, c.ctx.Attempt)
		}
		return s.mark.covers(at), nil
	}
	if last, ok := c.kept[o]; ok {
		// The brokers have forgotten it, as they do where nothing was written for long. What
		// was written since would have left another.
		return last.covers(at), nil
	}
	// A sink with a topic puts a mark when it starts. Where messages name the topics it
	// comes with the first epoch, so that there may rightly be none.
	first := o == c.own && !c.claimed && at.attempt == c.ctx.Attempt
	if c.topic == "" || first {
		return false, nil
	}
	switch c.unknown {
	case UnknownWrites:
		return false, nil
	case UnknownSkips:
		c.ctx.Log.Warn("kafka: skipping the records of a checkpoint, because it is unknown whether they were already written", "sink", c.ctx.Name, "epoch", at.epoch)
		return true, nil
	}
	return false, fmt.Errorf("%w: consumer group %q no longer has an offset, so it is unknown whether checkpoint %d was written; "+
		"was the topic or the group deleted, or was the job stopped for longer than the brokers' offsets.retention.minutes? "+
		"Check whether the records are in the topic, and start with kafka.IfUnknown(kafka.UnknownSkips) or (kafka.UnknownWrites)", ErrUnknown, s.group, at.epoch)
}

// transact writes the staged messages and the mark.
func (c *committer) transact(ctx context.Context, s *session, at mark, parts []staged) error {
	limits := maps.Clone(*s.limits.Load())
	stamps := map[string]takes{}
	for _, p := range parts {
		for _, t := range p.Topics {
			limits[t.Name] = t.Limit
			if !c.refused {
				continue
			}
			wants, err := c.settings(ctx, s.admin, t.Name, c.ctx.Log)
			if err != nil {
				return err
			}
			limits[t.Name] = min(t.Limit, wants.limit)
			stamps[t.Name] = wants
		}
	}
	s.limits.Store(&limits)
	began := time.Now()
	if err := s.client.BeginTransaction(); err != nil {
		return fmt.Errorf("beginning the transaction: %w", err)
	}
	s.inTxn = true
	id, idEpoch, err := s.client.ProducerID(ctx)
	if err != nil {
		return fmt.Errorf("obtaining the producer id: %w", err)
	}
	if err := c.step("begun"); err != nil {
		return s.dead(err)
	}
	if err := c.produceAll(ctx, s, parts, stamps); err != nil {
		return err
	}
	if err := c.step("flushed"); err != nil {
		return s.dead(err)
	}
	if err := s.addMark(ctx, at, id, idEpoch); err != nil {
		return err
	}
	if err := c.step("marked"); err != nil {
		return s.dead(err)
	}
	if err := s.client.EndTransaction(ctx, kgo.TryCommit); err != nil {
		return fmt.Errorf("committing the transaction after %v: %w", time.Since(began).Round(time.Millisecond), cause(ctx, err))
	}
	s.inTxn = false
	// The client says so, too, where by its own account there was nothing to commit, and
	// aborts then: franz-go 1.22.2 was seen to do that on a busy machine with records
	// that had been acknowledged. What the brokers have is what counts.
	var now mark
	err = s.concurrent(ctx, func() (err error) { // the offset may take a moment to settle
		now, err = s.readMark(ctx)
		return err
	})
	if err == nil && !now.covers(at) {
		err = fmt.Errorf("the transaction should have stored checkpoint %d in consumer group %q, but the group has %d: %w", at.epoch, s.group, now.epoch, kerr.TransactionAbortable)
	}
	return err
}

// produceAll writes the staged messages, and returns when all are acknowledged. Of topics in stamps
// the times that they don't take are left out.
func (c *committer) produceAll(ctx context.Context, s *session, parts []staged, stamps map[string]takes) error {
	// The first error ends the calls that wait for room, too.
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	var failed atomic.Pointer[error]
	promise := func(r *kgo.Record, err error) {
		if err != nil {
			err = fmt.Errorf("writing to topic %q%s: %w", r.Topic, refusal(err), err)
			if failed.CompareAndSwap(nil, &err) {
				cancel(err)
			}
		}
	}
	for _, p := range parts {
		for _, f := range p.Files {
			err := c.produce(ctx, s, f, stamps, promise)
			if e := failed.Load(); e != nil {
				return *e
			}
			if err != nil {
				return fmt.Errorf("subtask %d: %w", p.Subtask, err)
			}
			if err := c.step("file"); err != nil {
				return s.dead(err)
			}
		}
	}
	err := s.client.Flush(ctx)
	if e := failed.Load(); e != nil {
		return *e
	}
	if err != nil {
		return fmt.Errorf("waiting for the last records to be acknowledged: %w", cause(ctx, err))
	}
	return nil
}

// dead is a death between two steps, of tests: nothing is aborted.
func (s *session) dead(err error) error {
	s.inTxn = false
	return err
}

func cause(ctx context.Context, err error) error {
	if why := context.Cause(ctx); why != nil && errors.Is(err, ctx.Err()) {
		return why
	}
	return err
}

// produce hands a staged file's messages to the client, which holds at most its
// buffer of them.
func (c *committer) produce(ctx context.Context, s *session, f stagedFile, stamps map[string]takes, promise func(*kgo.Record, error)) error {
	if c.ctx.Staging == nil {
		return errors.New("this run has no checkpoint storage to read staged records from")
	}
	r, err := c.ctx.Staging.Open(ctx, f.File)
	if err != nil {
		return fmt.Errorf("opening the staged file %q: %w", f.File.Blob, err)
	}
	now, untimed := time.Now().UnixMilli(), 0
	n, err := readStaged(r, func(m Message, milli int64, timed bool) error {
		rec := &kgo.Record{Topic: m.Topic, Key: m.Key, Value: m.Value, Headers: m.Headers}
		if wants, ok := stamps[m.Topic]; ok && timed && (wants.unread || !wants.surely(milli, now)) {
			timed = false
			untimed++
		}
		if timed {
			rec.Timestamp = time.UnixMilli(milli)
		}
		s.client.Produce(ctx, rec, promise)
		return ctx.Err()
	})
	if untimed > 0 {
		c.ctx.Log.Warn("kafka: records get the time of writing as their timestamp, because the topic may reject their own timestamps", "sink", c.ctx.Name, "records", untimed)
	}
	err = errors.Join(err, r.Close())
	if err == nil && n != f.Records {
		err = fmt.Errorf("%w: it has %d records, expected %d", errStaged, n, f.Records)
	}
	if err != nil {
		return flow.During(fmt.Sprintf("reading the staged file %q", f.File.Blob), cause(ctx, err))
	}
	return nil
}
