package kafka

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/vmihailenco/msgpack/v5"

	"github.com/weirflow/weir/checkpoint"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// rollStaged is the size at which a staged file is ended and another begun: what a
// storage has to take in one piece stays small.
const rollStaged = 256 << 20

// staged is what a writer prepares: msgpack, see docs/format/kafka.md. It names its
// origin because a job that is started from another one's savepoint commits what
// that one had prepared, and must not do it twice.
type staged struct {
	Job      string       `msgpack:"job"`
	Operator string       `msgpack:"operator"`
	Attempt  flow.Attempt `msgpack:"attempt"`
	Subtask  int          `msgpack:"subtask"`
	Records  int64        `msgpack:"records"`
	// Topics are those that the messages are for, sorted.
	Topics []stagedTopic `msgpack:"topics"`
	Files  []stagedFile  `msgpack:"files"`
}

type stagedTopic struct {
	Name string `msgpack:"name"`
	// Limit is the largest batch that the topic takes, in bytes.
	Limit int32 `msgpack:"limit"`
}

type stagedFile struct {
	File    checkpoint.File `msgpack:"file"`
	Records int64           `msgpack:"records"`
}

// stageWriter is the task's side of an exactly-once sink: it stages messages, and
// sees to it that none is staged which the brokers would refuse later, when the epoch
// is committed and nothing can be taken back.
type stageWriter[T any] struct {
	*admitter[T]
	file   operator.StagedWriter // nil until there is a message
	stager stager
	inFile int64 // messages in file
	now    staged
	listed string // the topic that was last looked up in now.Topics
}

func newStageWriter[T any](s *sink[T], ctx *operator.WriterContext) *stageWriter[T] {
	w := &stageWriter[T]{admitter: s.admitter(ctx)}
	w.begin()
	return w
}

func (w *stageWriter[T]) begin() {
	w.now = staged{Job: string(w.task.Job), Operator: string(w.task.Operator), Attempt: w.task.Attempt, Subtask: w.task.Subtask}
	w.listed = ""
}

func (w *stageWriter[T]) Write(b *flow.Batch[T]) error { return w.admit(b, w.stage) }

func (w *stageWriter[T]) stage(m Message, milli int64, timed bool) (err error) {
	if m.Topic != w.listed {
		w.listed = m.Topic
		at, ok := slices.BinarySearchFunc(w.now.Topics, m.Topic, func(t stagedTopic, name string) int { return strings.Compare(t.Name, name) })
		if !ok {
			w.now.Topics = slices.Insert(w.now.Topics, at, stagedTopic{m.Topic, w.wants.limit})
		}
	}
	if n := batchBytes(&m); n > int64(w.wants.limit) {
		return tooLarge(m.Topic, n, w.wants.limit)
	}
	if w.file == nil {
		name := fmt.Sprintf("kafka-%s-%d", w.task.Operator, w.task.Subtask)
		if w.file, err = w.task.Staging.Create(w.task.Context, name); err != nil {
			return fmt.Errorf("kafka: staging for topic %q: %w", m.Topic, err)
		}
		w.stager = stager{w: w.file, block: w.stager.block[:0], packed: w.stager.packed}
		w.inFile = 0
	}
	if err := w.stager.add(m.Topic, &m, milli, timed); err != nil {
		return fmt.Errorf("kafka: staging for topic %q: %w", m.Topic, err)
	}
	w.inFile++
	if w.stager.written >= rollStaged {
		return w.end()
	}
	return nil
}

// batchBytes is the size of a batch with only m in it, at most.
func batchBytes(m *Message) int64 {
	const overhead = 61 + 5 + 1 + 10 + 5 + 5 + 5 + 5 // of a batch, and of a record's numbers
	n := int64(overhead + len(m.Key) + len(m.Value))
	for _, h := range m.Headers {
		n += int64(10 + len(h.Key) + len(h.Value))
	}
	return n
}

func tooLarge(topic string, n int64, limit int32) error {
	return fmt.Errorf("kafka: writing to topic %q: a record of %d bytes is too large, the limit is %d; raise the topic's max.message.bytes and kafka.MaxMessage, or write smaller records: %w",
		topic, n, limit, &flow.Failure{Domain: flow.DomainUser, Cause: kerr.MessageTooLarge})
}

// end makes the file part of the epoch.
func (w *stageWriter[T]) end() error {
	if w.file == nil {
		return nil
	}
	if err := w.stager.flush(); err != nil {
		return fmt.Errorf("kafka: staging: %w", err)
	}
	f, err := w.file.Commit()
	if err != nil {
		return fmt.Errorf("kafka: staging: %w", err)
	}
	w.now.Files = append(w.now.Files, stagedFile{f, w.inFile})
	w.now.Records += w.inFile
	w.file = nil
	return nil
}

// Idle has nothing to do: what is staged shows only after a commit.
func (*stageWriter[T]) Idle() error { return nil }

// Prepare ends the epoch's files.
func (w *stageWriter[T]) Prepare(b flow.Barrier) ([]byte, error) {
	if err := w.end(); err != nil {
		return nil, err
	}
	if w.now.Records == 0 {
		return nil, nil
	}
	data, err := msgpack.Marshal(&w.now)
	if err != nil {
		return nil, fmt.Errorf("kafka: preparing %s: %w", b, err)
	}
	w.begin()
	return data, nil
}

func (*stageWriter[T]) Tick(flow.Time) error { return nil }

// Close drops what is in no epoch.
func (w *stageWriter[T]) Close() error {
	if w.file != nil {
		w.file.Abort()
		w.file = nil
	}
	return nil
}
