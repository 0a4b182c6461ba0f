package streamlog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
)

// remotePart is what the root knows about the part of a commit that goes to another shard.
type remotePart struct {
	partitions []partitionID
	items      []remoteItem
	// size includes the uploads, and relayed does not.
	size, relayed int64
	// stopped is the time at which the shard has stopped the append clocks.
	stopped int64
	offsets map[int32]int64
}

// remoteItem is a batch that the root has or, if upload is set, some that the shard has.
type remoteItem struct {
	stagedBatch
	upload *uploadPart
}

const (
	// maxUndecided bounds the commits that are being staged.
	maxUndecided = 4096
	// stageBytes is the size at which the root sends a request to stage batches.
	stageBytes = 4 << 20
	// slowestStaging is the rate in bytes a second below which the root gives up on a shard.
	slowestStaging = 64 << 10

	endCommitPrefix = "end commit "
)

var errTooManyCommits = fmt.Errorf("%w: %d commits are in progress; send fewer and larger requests", ErrUnavailable, maxUndecided)

func openCommitTag(number uint64) string { return "open commit " + strconv.FormatUint(number, 10) }

// endCommitTag also lists the streams whose markers a commit changes, each between spaces.
func endCommitTag(number uint64, markers []markerChange) string {
	tag := fmt.Appendf(nil, "%s%d: ", endCommitPrefix, number)
	for _, m := range markers {
		tag = fmt.Appendf(tag, "%d ", m.Stream)
	}
	return string(tag)
}

func (a *commitAttempt) shards() []Shard { return slices.Sorted(maps.Keys(a.remote)) }

// registerCommitLocked numbers an attempt, and sends its orders open.
func (l *Log) registerCommitLocked(a *commitAttempt) error {
	if len(l.mu.staging.undecided) >= maxUndecided {
		return errTooManyCommits
	}
	shards := a.shards()
	for _, shard := range shards {
		if err := l.admitShardLocked(shard); err != nil {
			return err
		}
	}
	l.mu.staging.last++
	a.number = l.mu.staging.last
	l.mu.staging.undecided[a.number] = a
	l.queueLocked(&command{Staging: &stagingChange{Register: &registration{a.number, shards}}})
	for _, shard := range shards {
		open := &commitOpening{a.number, a.kind, a.remote[shard].partitions}
		l.orderShardsLocked(&order{Txn: &txnOrder{OpenCommit: open}}, openCommitTag(a.number), shard)
	}
	return nil
}

func (l *Log) endCommitLocked(end commitEnding, tag string, shards []Shard) {
	delete(l.mu.staging.undecided, end.Number)
	l.queueLocked(&command{Staging: &stagingChange{Decide: end.Number}})
	l.orderShardsLocked(&order{Txn: &txnOrder{EndCommit: &end}}, tag, shards...)
}

// abortCommitLocked does nothing if the commit has been decided, or has never been registered.
func (l *Log) abortCommitLocked(number uint64) {
	if a := l.mu.staging.undecided[number]; a != nil {
		l.endCommitLocked(commitEnding{Number: number}, "", a.shards())
	}
}

// abortJobCommitsLocked must precede the release of partitions, because staged batches do not move.
func (l *Log) abortJobCommitsLocked(ids []partitionID) {
	for _, number := range slices.Sorted(maps.Keys(l.mu.staging.undecided)) {
		if slices.ContainsFunc(ids, l.mu.staging.undecided[number].includes) {
			l.abortCommitLocked(number)
		}
	}
}

// hasJobCommitLocked reports whether moving a partition would abort the commit of a job.
func (l *Log) hasJobCommitLocked(id partitionID) bool {
	for _, a := range l.mu.staging.undecided {
		if a.kind == sinkCommit && a.includes(id) {
			return true
		}
	}
	return false
}

func (a *commitAttempt) includes(id partitionID) bool {
	_, ok := a.routes[id]
	return ok
}

// stage sends a shard its part. No request is repeated: after a failure, the next attempt starts afresh.
func (a *commitAttempt) stage(ctx context.Context, to Shard, part *remotePart) error {
	items := part.items
	for sequence := 0; part.stopped == 0; sequence++ {
		q := stageRequest{Commit: a.number, Sequence: sequence, Size: part.size}
		var size int64
		for ; len(items) > 0 && size < stageBytes; items = items[1:] {
			item := items[0]
			if item.upload != nil {
				size += item.upload.Bytes
			} else if err := item.load(); err != nil {
				return err
			}
			size += int64(item.size)
			q.Items = append(q.Items, stageItem{item.to, item.maxTimestamp, item.data, item.upload})
		}
		if len(items) == 0 {
			q.Last = true
			q.After = a.after
		}
		limited, cancel := context.WithTimeout(ctx, leaderPatience+time.Duration(size/slowestStaging)*time.Second)
		reply, err := stageMethod.Call(limited, a.log, to, q)
		cancel()
		if err != nil {
			return err
		}
		part.stopped = reply.Stopped
	}
	return nil
}

// awaitShards returns when the other shards have appended the batches of a decided commit.
func (a *commitAttempt) awaitShards(ctx context.Context) (err error) {
	l := a.log
	var largest int64
	for _, part := range a.remote {
		a.relayed += part.relayed
		largest = max(largest, part.size)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*leaderPatience+time.Duration(largest/slowestStaging)*time.Second)
	defer cancel()
	l.mu.Lock()
	err = l.awaitOrdersLocked(ctx, a.endTag)
	l.mu.Unlock()
	if err != nil || a.kind != recordsCommit {
		return err
	}
	err = forShards(ctx, a.remote, func(ctx context.Context, shard Shard, part *remotePart) error {
		return repeatInterrupted(ctx, func() error {
			r, err := receiptMethod.Call(ctx, l, shard, receiptRequest{a.number})
			part.offsets = r.Starts
			return asInterruption(err)
		})
	})
	for _, part := range a.remote {
		maps.Copy(a.offsets, part.offsets)
	}
	return err
}

// AwaitCommits returns when the commits that [Log.Sinks] has shown for a stream are visible in all shards. A committer whose
// answer was lost learns the outcome from its marker, and must not go on before that.
func (l *Log) AwaitCommits(ctx context.Context, of Stream) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	st, err := l.mu.state.matching(of)
	if err != nil {
		return err
	}
	for _, tag := range l.mu.queues.Tags() {
		if !strings.HasPrefix(tag, endCommitPrefix) || !strings.Contains(tag, fmt.Sprintf(" %d ", st.Number)) {
			continue
		}
		if err := l.awaitOrdersBrieflyLocked(ctx, tag); err != nil {
			return fmt.Errorf("%w: a broker has yet to append an earlier commit: %w", ErrUnavailable, err)
		}
	}
	return nil
}
