package streamlog

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"

	"github.com/weirflow/weir/streamlog/batch"
)

// ErrTimestamp means that the timestamp of a record is too far from the server's clock.
var ErrTimestamp = errors.New("timestamp out of range")

// prepareProduced is like validate, and also applies the settings that concern only Kafka producers. A job is exempt from
// them, because it cannot change the records that its checkpoint has promised to commit. The batch is valid until the
// compressor is released, which the caller must do even after an error.
func (l *Log) prepareProduced(ctx context.Context, stream string, data []byte) (b batch.Batch, maxTimestamp int64, compressor *batch.Rewriter, err error) {
	p, exists := l.policyOf(stream)
	b, maxTimestamp, err = l.validateFor(p, stream, data)
	if err != nil || !exists {
		return b, maxTimestamp, nil, err
	}
	if err := l.checkRecordLimits(&p, b, maxTimestamp); err != nil || p.codec < 0 || p.codec == int(b.Codec()) {
		return b, maxTimestamp, nil, err
	}
	select {
	case compressor = <-l.compressors:
	case <-ctx.Done():
		return nil, 0, nil, ctx.Err()
	}
	b, err = compressor.Recompress(b, uint8(p.codec))
	return b, maxTimestamp, compressor, err
}

func (l *Log) releaseCompressor(compressor *batch.Rewriter) {
	if compressor != nil {
		l.compressors <- compressor
	}
}

// checkRecordLimits checks the timestamps and sizes of a valid batch. With the default settings it decodes the batch again
// only to find the record that it rejects.
func (l *Log) checkRecordLimits(p *policy, b batch.Batch, maxTimestamp int64) error {
	const absentTimestamp = -1
	now := max(l.o.Now().UnixMilli(), 0)
	earliest := now - p.maxPast
	latest := now + min(p.maxFuture, math.MaxInt64-now)
	checksTimes := !p.appendTime && (maxTimestamp > latest || p.maxPast < math.MaxInt64)
	checksSizes := b.Codec() != 0 && p.maxRecord < batch.MaxUncompressed
	if !checksTimes && !checksSizes {
		return nil
	}
	decoder := <-l.decoders
	defer func() { l.decoders <- decoder }()
	var rejected error
	err := decoder.Records(b, func(r batch.Record) {
		index := int32(r.Offset - b.Offset())
		switch {
		case rejected != nil:
		case checksSizes && int64(r.Size()) > p.maxRecord:
			reason := fmt.Errorf("it has %d bytes, and max.decompressed.message.bytes is %d", r.Size(), p.maxRecord)
			rejected = &batch.RecordError{Index: index, Reason: reason}
		case checksTimes && r.Timestamp != absentTimestamp && (r.Timestamp < earliest || r.Timestamp > latest):
			reason := fmt.Errorf("its timestamp %d is not from %d to %d; send Unix milliseconds, or raise "+
				"message.timestamp.before.max.ms or message.timestamp.after.max.ms", r.Timestamp, earliest, latest)
			rejected = fmt.Errorf("%w: %w", ErrTimestamp, &batch.RecordError{Index: index, Reason: reason})
		}
	})
	return cmp.Or(err, rejected)
}
