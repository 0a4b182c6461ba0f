package agent

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/weirflow/weir/api/backups"
	"github.com/weirflow/weir/checkpoint/store"
	"github.com/weirflow/weir/internal/backup"
	"github.com/weirflow/weir/internal/base/retry"
)

// backupRest is the least time between two long backups, in which the jobs delete the files that the first one has pinned.
const backupRest = 15 * time.Second

// schedule takes the backups of backup.location while this server leads. The location itself records when the next one is due.
func (b *clusterBackups) schedule(ctx context.Context) {
	a := b.agent
	c := a.o.Config.Backup
	if c.Location == "" {
		return
	}
	b.resetStatus(a.leader.wall())
	defer b.resetStatus(time.Time{})
	backoff := retry.Backoff{Min: 250 * time.Millisecond, Max: min(time.Duration(c.Interval), 5*time.Minute)}
	for {
		err := b.takeScheduled(ctx, backoff.Reset)
		if ctx.Err() != nil {
			return
		}
		if b.Status().Problem != err.Error() && a.Serves() {
			a.log.Warn("the scheduled backup has failed; retrying", "err", err)
		}
		b.updateStatus(func(s *backups.Status) { s.Problem = err.Error() })
		if backoff.Wait(ctx) != nil {
			return
		}
	}
}

// takeScheduled takes backups until one fails, and always returns a non-nil error.
func (b *clusterBackups) takeScheduled(ctx context.Context, succeeded func()) error {
	c := b.agent.o.Config.Backup
	if dir, local := c.Directory(); local {
		if err := os.MkdirAll(dir, 0o700); err != nil {
			return err
		}
	}
	st, err := store.Open(ctx, c.Location)
	if err != nil {
		return err
	}
	defer st.Close()
	repository := backup.NewRepository(st)
	latest, err := repository.Latest(ctx)
	switch {
	case errors.Is(err, backup.ErrEmpty):
	case err != nil:
		return err
	case !latest.IsOf(b.servers()):
		return backup.ErrOtherCluster
	default:
		b.recordLatest(latest)
	}
	interval := time.Duration(c.Interval)
	for rest := time.Duration(0); ; rest = min(backupRest, interval/4) {
		due := latest.Time.Add(interval).Sub(b.agent.leader.wall())
		if err := retry.Sleep(ctx, min(max(due, rest), interval)); err != nil {
			return err
		}
		if latest, err = b.add(ctx, repository); err != nil {
			return err
		}
		b.recordLatest(latest)
		if err := repository.Expire(ctx, latest.Time.Add(-time.Duration(c.Retention))); err != nil {
			return fmt.Errorf("deleting the expired backups: %w", err)
		}
		b.updateStatus(func(s *backups.Status) { s.Problem = "" })
		succeeded()
	}
}

func (b *clusterBackups) add(ctx context.Context, repository *backup.Repository) (backup.Summary, error) {
	progress := func(done, total int64) {
		b.updateStatus(func(s *backups.Status) {
			s.CopiedBytes = done
			s.ExpectedBytes = total
		})
	}
	defer progress(0, 0)
	return repository.Add(ctx, func(have []backups.File, read func(io.Reader) error) error {
		r := backups.Request{Have: have, ExcludeJobs: b.agent.o.Config.Backup.ExcludeJobs}
		return backup.Pipe(func(to io.Writer) error { return b.write(ctx, r, to) }, read)
	}, false, progress)
}

func (b *clusterBackups) recordLatest(latest backup.Summary) {
	b.updateStatus(func(s *backups.Status) {
		s.Number = latest.Number
		s.Time = latest.Time.UnixMicro()
		s.Bytes = latest.Bytes
		s.NewBytes = latest.NewBytes
	})
}

func (b *clusterBackups) resetStatus(since time.Time) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.status = backups.Status{}
	b.mu.since = since
}

func (b *clusterBackups) updateStatus(update func(*backups.Status)) {
	b.mu.Lock()
	defer b.mu.Unlock()
	update(&b.mu.status)
}

// Status implements [web.Backups].
func (b *clusterBackups) Status() backups.Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	s := b.mu.status
	if c := b.agent.o.Config.Backup; c.Location != "" {
		s.Location = backup.WithoutQuery(c.Location)
		s.IntervalSeconds = time.Duration(c.Interval).Seconds()
	}
	return s
}

var (
	backupInterval = agentDesc("backup_interval_seconds", "backup.interval, on the servers that have a backup.location.")
	backupAge      = agentDesc("backup_age_seconds", "Time since the moment of the latest scheduled backup or, without one, since this server became the leader. Only the leader reports it.")
	backupNewBytes = agentDesc("backup_new_bytes", "Bytes that the latest scheduled backup has copied.")
)

// Describe implements [prometheus.Collector].
func (*clusterBackups) Describe(to chan<- *prometheus.Desc) {
	to <- backupInterval
	to <- backupAge
	to <- backupNewBytes
}

// Collect implements [prometheus.Collector].
func (b *clusterBackups) Collect(to chan<- prometheus.Metric) {
	s := b.Status()
	to <- prometheus.MustNewConstMetric(backupInterval, prometheus.GaugeValue, s.IntervalSeconds)
	b.mu.Lock()
	since := b.mu.since
	b.mu.Unlock()
	if since.IsZero() {
		return
	}
	if s.Number > 0 {
		since = time.UnixMicro(s.Time)
	}
	to <- prometheus.MustNewConstMetric(backupAge, prometheus.GaugeValue, b.agent.leader.wall().Sub(since).Seconds())
	to <- prometheus.MustNewConstMetric(backupNewBytes, prometheus.GaugeValue, float64(s.NewBytes))
}
