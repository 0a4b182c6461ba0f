package streamlog

import (
	"errors"
	"fmt"

	"github.com/weirflow/weir/streamlog/batch"
)

// SchemaCheck returns a function that validates the keys or values of one batch against a subject of the schema registry,
// and one to call afterwards. The first is not called for null, and must not use the log.
type SchemaCheck func(subject string) (check func(data []byte) error, done func())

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

func (l *Log) validateFor(p policy, stream string, data []byte) (b batch.Batch, maxTimestamp int64, err error) {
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
		check = checkOf(p, keys, values)
	case p.compacts:
		check = checkOf(p, nil, nil)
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
