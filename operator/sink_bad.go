package operator

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/flow"
)

// NewTrySink returns an instance of a sink operator that applies a policy to rejected records. They are emitted on its
// only outlet, 0.
func NewTrySink[T any](target Sink[T], p BadPolicy) Operator {
	s := NewSink(target).(*sink)
	s.policy = p
	return s
}

// Flusher is implemented by writers that write asynchronously and learn later which records the target rejects. Flush
// is called when the input has ended and must return when everything is written, because records rejected after that
// cannot be sent to the dead-letter output.
type Flusher interface{ Flush() error }

func (s *sink) Outlet(o flow.Outlet) Attacher {
	if o == 0 {
		return &s.bad.out
	}
	return nil
}

// EncoderFailure is an error of an encoder that the record has not caused, such as the outage of a schema registry. It
// fails the task, whatever the policy for bad records.
type EncoderFailure struct{ *flow.Failure }

// Refuse reports record i of a batch to Bad, with its value, its event time and the reason why it cannot be written. An
// error must be returned from Write; it is the reason itself if the policy tolerates no bad records. nil means that the
// remaining records are to be written.
func (c *WriterContext) Refuse(i int, v any, t flow.Time, why error) error {
	if f, ok := errors.AsType[EncoderFailure](why); ok {
		return f.Failure
	}
	if c.Bad == nil {
		return AtRecord(i, why)
	}
	err := c.Bad(BadRecord{Where: "a record for " + c.Name, Raw: fmt.Appendf(nil, "%+v", v), Reason: why.Error(), Time: t})
	if errors.Is(err, errAnyBad) {
		err = why
	}
	return AtRecord(i, err)
}

// refuse applies the policy to a record that the writer can't write.
func (s *sink) refuse(rec BadRecord) error {
	s.records-- // it will not be among what is prepared
	return s.bad.refuse(s.Context, s.policy, rec, s.Metrics.RecordsIn.Load())
}

// told sends what a call of the writer has refused.
func (s *sink) told(err error) error {
	if err != nil {
		return external(err)
	}
	return s.bad.flush()
}

func (s *sink) EndInput(flow.Port) error {
	if w, ok := s.writer.(Flusher); ok {
		return s.told(w.Flush())
	}
	return nil
}

// Refuse applies the user's policy to a record that the target rejected while its checkpoint was being committed.
func (c *CommitterContext) Refuse(rec BadRecord) error {
	if rec.Operator == "" {
		rec.Operator = c.Name
	}
	if c.Bad.Mode == BadDeadLetter {
		return asDomain(fmt.Errorf("%w: %s: %s; it begins %q (%w: skip such records)",
			ErrBadRecord, rec.Where, rec.Reason, Excerpt(string(rec.Raw), 120), errLateLetters), flow.DomainUser, false)
	}
	c.refused++
	if err := c.Bad.Check(rec, c.refused, 0); err != nil {
		return asDomain(err, flow.DomainUser, false)
	}
	if c.refused == 1 {
		text := fmt.Sprintf("the target rejects records, which are skipped; the first, %q: %s", Excerpt(string(rec.Raw), 120), rec.Reason)
		c.Log.Warn(text, "sink", c.Name)
		if c.Tell != nil {
			c.Tell(text)
		}
	}
	return nil
}

var errLateLetters = errors.New("records that the target rejects during a checkpoint commit cannot be sent to the dead-letter output")

// DeadLetters returns an error if the policy sends rejected records to the dead-letter output. Committers whose target
// may reject records call it, because that policy cannot be applied at commit time.
func (c *CommitterContext) DeadLetters() error {
	if c.Bad.Mode != BadDeadLetter {
		return nil
	}
	return asDomain(errLateLetters, flow.DomainUser, false)
}
