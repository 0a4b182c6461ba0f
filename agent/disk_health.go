package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/gossip"
)

// diskCheckEvery is the interval between two checks of the data directory.
const diskCheckEvery = time.Second

// These periods are numbers of checks.
const (
	// diskWriteEvery is how often a healthy disk is written to. The other checks only read the free space.
	diskWriteEvery = 10
	// diskHangsAfter is how long a check may take.
	diskHangsAfter = 30
	// diskFailsAfter is the number of consecutive failures that make a disk unwritable.
	diskFailsAfter = 2
	// A disk must pass for minDiskHold to be writable again. Each relapse within maxDiskHold doubles that time, because moving
	// the work away is often what frees the space.
	minDiskHold = 10
	maxDiskHold = 600
)

// diskReserve is the free space below which a disk is full, unless that is more than 2 % of its size. A small write still
// succeeds long after those of checkpoints and compactions have begun to fail.
const diskReserve = 64 << 20

var (
	errDiskHangs   = errors.New("a write to the data directory does not return")
	errWriteFailed = errors.New("the SQL server cannot write its working files")
)

// diskVerdict derives the state of a disk from the results of its checks.
type diskVerdict struct {
	state gossip.DiskState
	// failures and passes count consecutive results, and hold is the number of passes that end the latest fault.
	failures, passes, hold int
}

func (v *diskVerdict) record(err error) {
	if err == nil {
		v.failures = 0
		v.passes++
		if v.passes >= v.hold {
			v.state = gossip.DiskOK
		}
		if v.passes >= v.hold+maxDiskHold {
			v.hold = 0
		}
		return
	}
	v.passes = 0
	v.failures++
	if v.state != gossip.DiskOK || v.failures < diskFailsAfter && !errors.Is(err, errWriteFailed) {
		return
	}
	v.hold = min(max(2*v.hold, minDiskHold), maxDiskHold)
	v.state = gossip.DiskFailing
	if errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) {
		v.state = gossip.DiskFull
	}
}

// diskReports collects the failed writes of the SQL server, which the checks may be too small to reproduce.
type diskReports struct{ failed atomic.Bool }

// reportFailure makes the next check fail.
func (r *diskReports) reportFailure() { r.failed.Store(true) }

// watchDisk gossips whether this agent can write, until ctx ends. Gossip needs no disk, and reaches every future leader.
func (a *Agent) watchDisk(ctx context.Context) {
	tick := time.NewTicker(cmp.Or(a.o.testing.diskCheckEvery, diskCheckEvery))
	defer tick.Stop()
	var verdict diskVerdict
	var result chan error // of the check in progress
	for round, started := 0, 0; ; {
		var err error
		select {
		case <-ctx.Done():
			awaitDiskCheck(result)
			return
		case err = <-result:
			result = nil
		case <-tick.C:
			round++
			if result == nil {
				started = round
				result = a.startDiskCheck(verdict, round)
			}
			if round-started < diskHangsAfter {
				continue
			}
			err = errDiskHangs
		}
		if a.disk.failed.Swap(false) {
			err = errors.Join(err, errWriteFailed)
		}
		before := verdict.state
		verdict.record(err)
		if verdict.state != before {
			a.announceDisk(ctx, verdict.state, err)
		}
	}
}

func (a *Agent) announceDisk(ctx context.Context, state gossip.DiskState, cause error) {
	if state == gossip.DiskOK {
		a.log.Info("this agent can write to its data directory again")
	} else {
		a.log.Error("this agent cannot write to its data directory, and gives up the work that others can take", "err", cause)
	}
	a.updateMeta(ctx, func(m *gossip.Meta) { m.Disk = state })
}

// startDiskCheck checks the disk on a goroutine of its own, because a disk may hang.
func (a *Agent) startDiskCheck(v diskVerdict, round int) chan error {
	check := a.o.Host.CheckDisk
	if check == nil {
		recovering := v.state != gossip.DiskOK
		check = func() error {
			err := checkFreeSpace(vfs.Default.GetDiskUsage, a.o.Config.DataDir, recovering)
			if err == nil && (recovering || v.failures > 0 || round%diskWriteEvery == 0) {
				return checkWrite(a.dir("write-check"))
			}
			return err
		}
	}
	result := make(chan error, 1)
	go func() { result <- check() }()
	return result
}

// awaitDiskCheck waits for a check in progress, unless the disk hangs.
func awaitDiskCheck(result <-chan error) {
	if result == nil {
		return
	}
	select {
	case <-result:
	case <-time.After(leaveTimeout):
	}
}

// checkFreeSpace checks the data directory, and those of its parts that may be file systems of their own. Stream replicas
// have their own limit, streams.min_free. A recovering disk needs twice the reserve.
func checkFreeSpace(usageOf func(string) (vfs.DiskUsage, error), dataDir string, recovering bool) error {
	for _, name := range []string{".", "raft", "executors", "database"} {
		dir := filepath.Join(dataDir, name)
		usage, err := usageOf(dir)
		if err != nil {
			continue // The directory does not exist, or its file system does not say. A broken one fails the write.
		}
		need := min(diskReserve, usage.TotalBytes/50)
		if recovering {
			need *= 2
		}
		if usage.AvailBytes < need {
			return fmt.Errorf("%s has %d free bytes, and needs %d: %w", dir, usage.AvailBytes, need, syscall.ENOSPC)
		}
	}
	return nil
}

// checkWrite creates, syncs and removes a file.
func checkWrite(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(make([]byte, 4096))
	return errors.Join(err, f.Sync(), f.Close(), os.Remove(path))
}

// diskProblem describes a state, or returns "" for a disk that works.
func diskProblem(state gossip.DiskState) string {
	switch state {
	case gossip.DiskOK:
		return ""
	case gossip.DiskFull:
		return "the disk of its data directory is full"
	}
	return "it cannot write to its data directory; its log has the error"
}

// unwritable returns the live agents that cannot write.
func (a *Agent) unwritable() map[api.NodeID]bool {
	if g := a.gossip.Load(); g != nil {
		return g.Unwritable()
	}
	return nil
}
