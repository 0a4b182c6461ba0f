package streamlog

import (
	"context"
	"maps"
	"sync/atomic"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
	"github.com/weirflow/weir/streamlog/tenant"
)

// A shard reports its load and its size to the root once a second while it is in use, and learns the usage of all shards from
// the answer. Reports are not stored. A new root publishes its epoch, which makes every shard commit, and so report.
const (
	reportInterval = time.Second
	// loadLifetime is how long the root believes the load of a shard that has stopped reporting.
	loadLifetime = 5 * reportInterval
)

// Load is the traffic of a partition or a shard, per second.
type Load struct{ WriteBytes, ReadBytes, Requests float64 }

// Weight expresses a load in bytes per second. A request counts as 4 KiB.
func (l Load) Weight() float64 { return l.WriteBytes + l.ReadBytes + 4096*l.Requests }

func (l *Load) add(other Load) {
	l.WriteBytes += other.WriteBytes
	l.ReadBytes += other.ReadBytes
	l.Requests += other.Requests
}

// partitionTraffic counts what has happened since the latest report.
type partitionTraffic struct {
	writeBytes, writes int64
	// readBytes and reads need no lock.
	readBytes, reads atomic.Int64
}

func (t *partitionTraffic) countWrite(bytes int64) {
	t.writeBytes += bytes
	t.writes++
}

// take returns the load during an interval, and starts the next.
func (t *partitionTraffic) take(interval time.Duration) Load {
	rate := func(n int64) float64 { return float64(n) / interval.Seconds() }
	load := Load{rate(t.writeBytes), rate(t.readBytes.Swap(0)), rate(t.writes + t.reads.Swap(0))}
	t.writeBytes = 0
	t.writes = 0
	return load
}

// countRead records a read of a client. One without records does not count, so waiting consumers cause no reports.
func (l *Log) countRead(p *partition, bytes int) {
	if bytes > 0 && l.Spread() {
		p.traffic.readBytes.Add(int64(bytes))
		p.traffic.reads.Add(1)
		signal(l.used)
	}
}

// noteUse makes the log send a report.
func (l *Log) noteUse() {
	if l.Spread() {
		signal(l.used)
	}
}

// shardUsage is what counts towards the limits that all shards share.
type shardUsage struct {
	QuotaBytes int64
	Producers  tenant.Usage
}

func (u *shardUsage) add(other shardUsage, sign int64) {
	u.QuotaBytes += sign * other.QuotaBytes
	for token, n := range other.Producers.ByToken {
		u.Producers.Add(token, sign*n)
	}
}

func (u shardUsage) clone() shardUsage {
	u.Producers.ByToken = maps.Clone(u.Producers.ByToken)
	return u
}

const reportMethod Method[shardReport, reportReply] = "report"

type shardReport struct {
	Owner shardOwner
	// Sequence orders the reports of one owner.
	Sequence               uint64
	Usage                  shardUsage
	DiskBytes, BucketBytes int64
	// Partitions has those that were used.
	Partitions []partitionReport
}

type partitionReport struct {
	ID   partitionID
	Load Load
}

type reportReply struct{ Total shardUsage }

func (l *Log) runReports(ctx context.Context) {
	var measured time.Time
	again := l.Spread()
	for sequence := uint64(1); again || l.awaitUse(ctx); sequence++ {
		if sequence == 1 { // Recovery has counted the writes of earlier owners.
			l.inspect(func(*state) { l.measureLocked(reportInterval) })
		}
		if sequence == 1 || !again {
			measured = time.Now()
		}
		if retry.Sleep(ctx, reportInterval) != nil {
			return
		}
		stats := l.Stats()
		r := shardReport{Sequence: sequence, DiskBytes: stats.DiskBytes, BucketBytes: stats.BucketBytes}
		l.inspect(func(s *state) {
			r.Owner = l.ownerLocked()
			r.Usage = shardUsage{l.ownQuotaUsedLocked(), s.ledgers.producers.Usage}.clone()
			r.Partitions = l.measureLocked(time.Since(measured))
		})
		measured = time.Now()
		reply, err := reportMethod.Call(ctx, l, Root, r)
		l.inspect(func(*state) {
			if err == nil && l.o.Shard != Root {
				l.mu.shards.total = reply.Total
				l.mu.shards.own = r.Usage
			}
			again = err != nil || len(r.Partitions) > 0 || l.o.Quota > 0 && l.quotaUsedLocked() >= l.o.Quota
		})
	}
}

// awaitUse returns false when ctx ends. With a quota, even an idle shard must learn when it should reclaim space.
func (l *Log) awaitUse(ctx context.Context) bool {
	var due <-chan time.Time
	if l.o.Quota > 0 && l.Spread() {
		due = time.After(l.o.MaintenanceInterval)
	}
	select {
	case <-l.used:
	case <-due:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}

func (l *Log) measureLocked(interval time.Duration) (reports []partitionReport) {
	for p := range l.mu.state.streamPartitions() {
		if load := p.traffic.take(interval); !p.foreign && load != (Load{}) {
			reports = append(reports, partitionReport{p.id, load})
		}
	}
	return reports
}

func (l *Log) reported(ctx context.Context, r shardReport) (reportReply, error) {
	if err := l.recordOwner(ctx, r.Owner); err != nil {
		return reportReply{}, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	shards := &l.mu.shards
	from := shards.links[r.Owner.Shard]
	if known := from.report; r.Owner.Epoch > known.Owner.Epoch || r.Owner.Epoch == known.Owner.Epoch && r.Sequence > known.Sequence {
		shards.total.add(known.Usage, -1)
		shards.total.add(r.Usage, 1)
		from.report = r
		from.reported = time.Now()
		shards.own = shards.links[Root].report.Usage
	}
	return reportReply{shards.total.clone()}, nil
}

func (to *link) recentPartitions() []partitionReport {
	if time.Since(to.reported) > loadLifetime {
		return nil
	}
	return to.report.Partitions
}

// Loads returns the load of each partition that has been used in about the last second. Only a root that has spread knows it.
func (l *Log) Loads() map[Partition]Load {
	loads := map[Partition]Load{}
	l.inspect(func(s *state) {
		for _, from := range l.mu.shards.links {
			for _, r := range from.recentPartitions() {
				if p := s.partition(r.ID); p != nil && p.home.Shard == from.shard && r.Load != (Load{}) {
					loads[s.nameOf(r.ID)] = r.Load
				}
			}
		}
	})
	return loads
}

// quotaUsedLocked includes the other shards.
func (l *Log) quotaUsedLocked() int64 {
	return l.ownQuotaUsedLocked() + l.mu.shards.total.QuotaBytes - l.mu.shards.own.QuotaBytes
}

// ownQuotaUsedLocked excludes the blobs, so that checkpoints cannot block producers. With a bucket, offloading prevents that.
func (l *Log) ownQuotaUsedLocked() int64 {
	s := l.mu.state
	used := s.sealedBytes + s.active.Size
	if l.o.Bucket == nil {
		used -= s.blobs.bytes
	}
	return used
}

// quotaPartLocked limits a size to this shard's part of a fraction of the quota, so that the files that the shards keep
// from the bucket cannot fill it.
func (l *Log) quotaPartLocked(size, fraction int64) int64 {
	if shards := int64(len(l.mu.state.shards.owners)); shards > 1 && l.o.Quota > 0 && l.o.Bucket != nil {
		return min(size, max(l.o.Quota/fraction/shards, 64<<10))
	}
	return size
}

// producersUsedLocked includes the other shards. The caller must not modify the result.
func (l *Log) producersUsedLocked() *tenant.Usage {
	own := &l.mu.state.ledgers.producers.Usage
	if !l.mu.state.spread() {
		return own
	}
	all := l.mu.shards.total.clone()
	all.add(l.mu.shards.own, -1)
	all.add(shardUsage{Producers: *own}, 1)
	return &all.Producers
}
