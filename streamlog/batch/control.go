package batch

import "math"

// Control reports whether the batch is a transaction marker, which has an offset but no record for applications.
func (b Batch) Control() bool { return b.attributes()&controlBit != 0 }

// TransactionMarker returns the batch that ends a producer's transaction in a partition.
func TransactionMarker(id int64, epoch int16, commit bool, timestamp int64) Batch {
	key := []byte{0, 0, 0, 0} // the version and the type
	if commit {
		key[3] = 1
	}
	// The value has a version and the coordinator's epoch.
	return Build(Producer{id, epoch, -1}, Record{Timestamp: timestamp, Key: key, Value: make([]byte, 6)}).with(controlBit | transactionalBit)
}

// InTransaction marks the batch as transactional, and returns it.
func (b Batch) InTransaction() Batch { return b.with(transactionalBit) }

func (b Batch) with(attributes uint16) Batch {
	be.PutUint16(b[atAttributes:], b.attributes()|attributes)
	b.updateChecksum()
	return b
}

// AppendEmpty appends a batch without records, which moves a consumer past n offsets.
func AppendEmpty(dst []byte, offset int64, n int32) []byte {
	start := len(dst)
	dst = append(dst, make([]byte, headerSize)...)
	b := (&Builder{data: dst[start:], base: -1, latest: -1}).Finish(NoProducer)
	b.Assign(offset, 0)
	be.PutUint32(b[atLastDelta:], uint32(n-1))
	b.updateChecksum()
	return dst
}

// EmptySize is the size of a batch without records.
const EmptySize = headerSize

// GapMarker returns a batch that moves a Kafka consumer from an offset towards end, over offsets without records.
//
// It is a commit marker without a producer, because some clients cannot handle a response without any record: kafka-go
// returns to offset 1, and kafkajs never advances. kafka-go also passes markers to the application, so the marker's record
// lies just before the offset, where every client skips it. At offset 0 that is impossible, and it is the last of the gap.
func GapMarker(offset, end int64) Batch {
	first := offset - 1
	if offset == 0 {
		first = end - 1
	}
	b := TransactionMarker(NoProducer.ID, NoProducer.Epoch, true, -1)
	b.Assign(first, 0)
	be.PutUint32(b[atLastDelta:], uint32(min(end-first, math.MaxInt32)-1))
	b.updateChecksum()
	return b
}
