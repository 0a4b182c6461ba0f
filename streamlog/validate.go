package streamlog

import (
	"context"
	"errors"
	"fmt"

	"github.com/weirflow/weir/streamlog/batch"
)

// SchemaCheck returns a function that validates the keys or values of one batch against a subject of the schema registry,
// and one to call afterwards. The first is not called for null, and must not use the log.
type SchemaCheck func(subject string) (check func(data []byte) error, done func())

// ErrUnknownSchema is wrapped by a [SchemaCheck] whose subject lacks the schema of a record.
var ErrUnknownSchema = errors.New("register the schema there")

// CheckSchemasWith enables writes to the streams that require their records to match a schema.
func (l *Log) CheckSchemasWith(check SchemaCheck) { l.schemaCheck.Store(&check) }

// validate checks a batch against a stream's settings, and returns the greatest timestamp of its records.
func (l *Log) validate(stream string, data []byte) (b batch.Batch, maxTimestamp int64, err error) {
	p, _ := l.policyOf(stream)
	return l.validateFor(p, stream, data)
}

func (l *Log) policyOf(stream string) (p policy, exists bool) {
	l.inspect(func(s *state) {
		if st := s.byName[stream]; st != nil {
			p = st.policy
			exists = true
		}
	})
	return p, exists
}

// validateFor rejects an unknown schema only if the root does not know it either, because no producer retries after that.
func (l *Log) validateFor(p policy, stream string, data []byte) (batch.Batch, int64, error) {
	b, maxTimestamp, err := l.validateLocally(&p, stream, data)
	if err == nil || l.o.Shard == Root {
		return b, maxTimestamp, err
	}
	if bad, ok := errors.AsType[*batch.RecordError](err); !ok || !errors.Is(bad.Reason, ErrUnknownSchema) {
		return nil, 0, err
	}
	ctx, cancel := context.WithTimeout(l.ctx, leaderPatience)
	defer cancel()
	if l.CatchUp(ctx) != nil {
		return nil, 0, fmt.Errorf("%w: a record for stream %q has an unknown schema, and the schema registry does not answer", ErrUnavailable, stream)
	}
	return l.validateLocally(&p, stream, data)
}

func (l *Log) validateLocally(p *policy, stream string, data []byte) (b batch.Batch, maxTimestamp int64, err error) {
	var check func(key, value []byte) error
	switch schemas := l.schemaCheck.Load(); {
	case p.mirrors:
		return nil, 0, readOnly(stream)
	case (p.checksKeys || p.checksValues) && schemas == nil:
		return nil, 0, fmt.Errorf("%w: the schema registry has not started", ErrUnavailable)
	case p.checksKeys || p.checksValues:
		keys, keysDone := (*schemas)(stream + "-key")
		defer keysDone()
		values, valuesDone := (*schemas)(stream + "-value")
		defer valuesDone()
		check = checkOf(*p, keys, values)
	case p.compacts:
		check = checkOf(*p, nil, nil)
	}
	decoder := <-l.decoders
	defer func() { l.decoders <- decoder }()
	return decoder.Validate(data, check)
}

func checkOf(p policy, keys, values func([]byte) error) func(key, value []byte) error {
	return func(key, value []byte) (err error) {
		if key == nil && p.compacts {
			return errors.New("it has no key, which a compacted stream requires")
		}
		if key != nil && p.checksKeys {
			err = keys(key)
		}
		if value != nil && p.checksValues && err == nil {
			err = values(value)
		}
		return err
	}
}
