package kafka

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/graph"
	"github.com/weirflow/weir/internal/base/unpack"
	"github.com/weirflow/weir/operator"
)

// Source reads topics. The Kafka timestamp of each record becomes its event time. The source is unbounded unless
// [EndLatest], [EndAt] or [EndOffsets] is set. Transactional records are read only after they are committed; see
// [ReadUncommitted].
func Source[T any](brokers, topics []string, decode Decoder[T], opts ...SourceOption) operator.Source[T] {
	s := &source[T]{decode: decode}
	s.ensureDefaults(brokers)
	s.topics = topics
	s.discovery = DefaultDiscovery
	for _, o := range opts {
		o.applySource(&s.sourceOptions)
	}
	if len(topics) == 0 && s.pattern == nil {
		s.refuse("no topic is specified; name one, or select topics with kafka.Pattern")
	}
	if decode == nil {
		s.refuse("the decoder is nil; use kafka.JSON, kafka.String, kafka.Bytes, or your own function")
	}
	s.refuseOthers("StartOffsets", s.start)
	s.refuseOthers("EndOffsets", s.end)
	return s
}

// refuseOthers refuses offsets of topics that are not read.
func (o *sourceOptions) refuseOthers(option string, b bound) {
	for p := range b.offsets {
		if !o.reads(p.Topic) {
			o.refuse("%s names topic %q, which the source does not read; correct the name, or add the topic to the source", option, p.Topic)
		}
	}
}

// reads reports whether the source reads a topic.
func (o *sourceOptions) reads(topic string) bool {
	return slices.Contains(o.topics, topic) || o.pattern != nil && o.pattern.MatchString(topic)
}

type source[T any] struct {
	sourceOptions
	decode Decoder[T]
}

// Validate says what is wrong with the options, before the job runs.
func (s *source[T]) Validate() error { return s.err }

func (s *source[T]) bounded() bool { return s.end.kind != boundNone }

func (s *source[T]) Info() operator.SourceInfo {
	attrs := []graph.Attr{{Key: "brokers", Value: strings.Join(s.brokers, ",")}}
	if len(s.topics) > 0 {
		attrs = append(attrs, graph.Attr{Key: "topics", Value: strings.Join(s.topics, ","), Role: graph.Reads})
	}
	if s.pattern != nil {
		attrs = append(attrs, graph.Attr{Key: "pattern", Value: s.pattern.String()})
	}
	attrs = append(attrs, graph.Attr{Key: "start", Value: s.start.String()})
	if s.bounded() {
		attrs = append(attrs, graph.Attr{Key: "end", Value: s.end.String()})
	}
	return operator.SourceInfo{Kind: "kafka", Attrs: attrs, Unbounded: !s.bounded(), Assign: operator.AssignSpread}
}

func (s *source[T]) Enumerator() (operator.Enumerator, error) {
	if s.err != nil {
		return nil, s.err
	}
	return newEnumerator(&s.sourceOptions), nil
}

func (s *source[T]) Reader(ctx *operator.ReaderContext) (operator.Reader[T], error) {
	if s.err != nil {
		return nil, s.err
	}
	return newReader(s, ctx), nil
}

// position is a split: a partition and how far it is read.
type position struct {
	Topic     string `msgpack:"topic"`
	Partition int32  `msgpack:"partition"`
	// Next is the offset to go on from.
	Next int64 `msgpack:"next"`
	// End is the offset to stop before, -1 if there is none.
	End int64 `msgpack:"end"`
	// Earliest says that nothing was read and that reading begins at the first
	// record, wherever that is by then: retention moves it.
	Earliest bool `msgpack:"earliest,omitempty"`
	// ID is the topic's, 0 where the brokers have none: another topic may get the name.
	ID [16]byte `msgpack:"id,omitempty"`
	// LeaderEpoch is that of the record before Next, -1 where it is not known. By it the brokers tell
	// whether their log was cut off before Next and has other records there now (KIP-320).
	LeaderEpoch int32 `msgpack:"leader_epoch"`

	unknown bool // for long already: a broker that does not know the topic is believed at once
}

func (p *position) partition() Partition { return Partition{p.Topic, p.Partition} }

func (p *position) id() string { return p.partition().String() }

func (p *position) split() (operator.Split, error) {
	data, err := msgpack.Marshal(p)
	if err != nil {
		return operator.Split{}, fmt.Errorf("kafka: encoding split %s: %w", p.id(), err)
	}
	s := operator.Split{ID: p.id(), Data: data}
	if p.End >= 0 {
		s.Size = max(p.End-p.Next, 0)
	}
	return s, nil
}

func parsePosition(s operator.Split) (position, error) {
	p := position{LeaderEpoch: -1} // of a checkpoint without it
	err := unpack.Unmarshal(s.Data, &p)
	if err == nil && (p.Topic == "" || p.Partition < 0 || p.Next < 0 || p.End < -1) {
		err = errors.New("it names no partition and offset")
	}
	if err != nil {
		return position{}, fmt.Errorf("kafka: decoding split %q: %w", s.ID, err)
	}
	return p, nil
}
