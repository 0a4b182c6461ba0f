package kafka

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/streamlog/share"
)

// protocolError is a Kafka error with a message of our own.
type protocolError struct {
	kind    *kerr.Error
	message string
}

func (e *protocolError) Error() string { return e.message }
func (e *protocolError) Unwrap() error { return e.kind }

func errorf(kind *kerr.Error, format string, args ...any) error {
	return &protocolError{kind, fmt.Sprintf(format, args...)}
}

var kinds = []struct {
	err  error
	kind *kerr.Error
}{
	{streamlog.ErrNotFound, kerr.UnknownTopicOrPartition},
	{streamlog.ErrNotLeader, kerr.NotLeaderForPartition},
	{streamlog.ErrNoMove, kerr.NoReassignmentInProgress},
	{streamlog.ErrTxnEnding, kerr.ConcurrentTransactions},
	{streamlog.ErrExists, kerr.TopicAlreadyExists},
	{streamlog.ErrInvalidName, kerr.InvalidTopicException},
	{streamlog.ErrInvalidPartitions, kerr.InvalidPartitions},
	{streamlog.ErrInvalidConfig, kerr.InvalidConfig},
	{streamlog.ErrOutOfRange, kerr.OffsetOutOfRange},
	{streamlog.ErrOutOfSequence, kerr.OutOfOrderSequenceNumber},
	{streamlog.ErrProducerFenced, kerr.InvalidProducerEpoch},
	{streamlog.ErrUnknownTxn, kerr.InvalidProducerIDMapping},
	{streamlog.ErrTxnState, kerr.InvalidTxnState},
	{streamlog.ErrNamespaceFull, kerr.PolicyViolation},
	{streamlog.ErrHeld, kerr.PolicyViolation},
	{streamlog.ErrReadOnly, kerr.InvalidRecord}, // Every client reports this error with its message, and none retries.
	{share.ErrNotAcquired, kerr.InvalidRecordState},
	{streamlog.ErrOffsetsFull, kerr.InvalidCommitOffsetSize},
	{streamlog.ErrCorrupt, kerr.CorruptMessage},
	{streamlog.ErrTimestamp, kerr.InvalidTimestamp},
	{batch.ErrCorrupt, kerr.CorruptMessage},
	{batch.ErrInvalid, kerr.InvalidRecord},
	{batch.ErrTooLarge, kerr.MessageTooLarge},
	// Clients take a timeout to mean that the outcome is unknown.
	{streamlog.ErrClosed, kerr.RequestTimedOut},
	{context.DeadlineExceeded, kerr.RequestTimedOut},
	{context.Canceled, kerr.RequestTimedOut},
}

// kindOf classifies an error, which must not be nil. What remains after the known ones comes from the disk.
func kindOf(err error) *kerr.Error {
	if kind, ok := errors.AsType[*kerr.Error](err); ok {
		return kind
	}
	for _, k := range kinds {
		if errors.Is(err, k.err) {
			return k.kind
		}
	}
	return kerr.KafkaStorageError
}

func code(err error) int16 {
	if err == nil {
		return 0
	}
	return kindOf(err).Code
}

func message(err error) *string {
	if err == nil {
		return nil
	}
	return new(err.Error())
}

// groupCode is for requests to the group coordinator, for which clients do not retry a storage error.
func groupCode(err error) int16 {
	if c := code(err); c != kerr.KafkaStorageError.Code && !misdirected(c) {
		return c
	}
	return kerr.CoordinatorNotAvailable.Code
}
