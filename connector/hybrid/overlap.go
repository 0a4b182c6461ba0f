package hybrid

import (
	"time"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Row identifies a row that may be both in an archive and in the stream that follows it.
type Row struct {
	// Time is the row's event time, or flow.MinTime if it has none.
	Time flow.Time
	// Hash is a hash of the row's values, including its time. It must be the same in all processes and for both sources.
	Hash uint64
}

// Overlap configures [Source.SkipOverlap].
type Overlap[T any] struct {
	// Identify creates, for one goroutine, a function that appends the rows of a record to rows. It must append exactly
	// one row unless Skip is set.
	Identify func() func(record *T, rows []Row) []Row
	// Skip is for records that hold several rows. It receives one flag for each row that Identify appended, which is
	// valid only during the call, and must remove the flagged rows from the record. By default, the record is dropped.
	Skip func(record *T, archived []bool)
	// Probe creates the source with which the archive is examined. It must have the same splits as the first phase, and
	// may leave out rows whose time is at or before the given one. The default is the source of the first phase.
	Probe func(after flow.Time) operator.Source[T]
	// OutOfOrder is how much older than an earlier row of its split a row of the stream may be.
	OutOfOrder time.Duration
	// Remedy ends the messages about an overlap that cannot be resolved. By default, they suggest a start position.
	Remedy string
}

// SkipOverlap makes the source read only once the rows of the first phase, an archive, that are still in the second
// phase, a stream. It modifies and returns s.
//
// The greatest event time of the archive is not enough to tell the two apart: an archive that was written from a topic
// lacks the out-of-order rows and the lagging partitions of its last moments. The enumerator therefore reads the
// archive once more before the job does, and remembers its newest 131,072 rows. Each initial split of the stream gets
// the newest of these, an equal share, as part of its position. A row of the split is
//
//   - new if it is newer than the whole archive;
//   - skipped if it is one of the remembered rows, and new if it is in their time range but none of them;
//   - skipped if it is older than the remembered rows. A split is archived in order, so a later row that is remembered
//     confirms this. The job fails if the next rows contradict it, and logs a warning if they cannot confirm it.
//
// Rows without event times cannot be resolved: the job fails if a split begins with an archived row.
//
// Values cannot tell a new row from an archived one that is identical, including its time. A split skips no more copies
// than the archive has, and logs how many rows it skipped. It logs a warning before it skips a row if there is a sign of
// such rows: the archive has identical rows and the stream has several splits, or the row follows one that the archive lacks.
func (s *Source[T]) SkipOverlap(o Overlap[T]) *Source[T] {
	if o.Probe == nil {
		o.Probe = func(flow.Time) operator.Source[T] { return s.first }
	}
	if o.Remedy == "" {
		o.Remedy = "start the stream at a position that follows the archive, and remove SkipOverlap"
	}
	s.overlap = &o
	return s
}
