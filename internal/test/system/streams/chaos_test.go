//go:build integration

package streams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/weirflow/weir/checkpoint/store/storetest"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/web/token"
)

// chaos is one run of [TestHistories].
type chaos struct {
	*agent
	random               *rand.Rand
	input                *history
	transfers            *transfers
	keys, moves, backups *activity
	// unlucky is the only agent whose disk is ever damaged.
	unlucky *localcluster.Node
	// backup is one of all backups, chosen at random. Their activity owns it until it has stopped.
	backup backup
}

// backup is an archive, and how much had been acknowledged when it began.
type backup struct {
	archive                        []byte
	records, transactions, changes int
}

// TestHistories runs an idempotent producer, transactions, a compacted topic, their consumers, a job with two sinks and
// backups against three servers and a worker. The brokers fail at random, while partitions move all the time. Every fourth
// run uses bucket-only storage. WEIR_STREAM_RUNS is the number of runs, and WEIR_STREAM_SEED the first seed.
func TestHistories(t *testing.T) {
	runs, _ := strconv.ParseUint(os.Getenv("WEIR_STREAM_RUNS"), 10, 64)
	first, _ := strconv.ParseUint(os.Getenv("WEIR_STREAM_SEED"), 10, 64)
	for i := range cmp.Or(runs, 2) {
		t.Run(fmt.Sprint("seed=", first+i), func(t *testing.T) {
			t.Parallel()
			startChaos(t, first+i).run()
		})
	}
}

func startChaos(t *testing.T, seed uint64) *chaos {
	o := localcluster.Options{Servers: 3, Workers: 1, Brokers: 1, Streams: map[string]any{"storage": "replicated"}}
	if seed%2 == 1 {
		s3 := storetest.NewS3()
		t.Cleanup(s3.Close)
		o.Env = []string{"AWS_ACCESS_KEY_ID=key", "AWS_SECRET_ACCESS_KEY=secret"}
		o.Streams["bucket"] = s3.Location("bucket/streams")
		o.Streams["quota"] = "8MiB" // It makes the files small, so that they are closed and offloaded.
	}
	if seed%4 == 1 {
		o.Streams["storage"] = "bucket"
	}
	c := &chaos{agent: startCluster(t, o), random: rand.New(rand.NewPCG(seed, 0))}
	c.unlucky = c.anyBroker()
	c.must(c.AwaitBrokers(c.ctx))
	for _, name := range []string{"input", "debits", "credits"} {
		c.cli("stream", "create", name, "--if-not-exists")
	}
	var protocol []kgo.Opt
	if seed%3 == 1 { // In version 1 of the protocol, all transactions of a producer have the same epoch.
		protocol = append(protocol, kgo.MaxVersions(kversion.V3_6_0()))
	}
	c.input = c.startHistory()
	c.transfers = c.startTransfers(protocol...)
	c.keys = c.startKeys()
	c.moves = c.keepMoving(seed, 300*time.Millisecond, "input", "debits", "credits", "transfers", "keys")
	return c
}

func (c *chaos) anyBroker() *localcluster.Node { return c.Brokers()[c.random.IntN(len(c.Brokers()))] }

func (c *chaos) run() {
	live := c.follow()
	killJob := c.startCopy()
	c.awaitProgress()
	c.startBackups()
	var times []time.Time
	for range 3 {
		c.injectFault()
		times = append(times, time.Now())
		if c.random.IntN(2) == 0 {
			killJob()
			killJob = c.startCopy()
		}
	}
	c.awaitSteps(1, c.backups)
	c.backups.stop()
	c.keys.stop()
	c.input.stop()
	c.transfers.finish()
	c.checkHistory(c.input, live)
	c.checkJob(times[c.random.IntN(len(times))])
	killJob()
	c.moves.stop()
	c.checkBackup()
	changes := int(c.keys.succeeded.Load())
	for c.checkStoredKeys(changes) == changes {
		c.t.Log("waiting for the first compaction")
		c.pause()
	}
	c.awaitReplicas()
	c.t.Logf("checked %d records, %d transactions, %d changes of keys and one of %d backups, through %d rounds of five moves",
		c.input.sent, len(c.transfers.outcomes), changes, c.backups.succeeded.Load(), c.moves.succeeded.Load())
}

// awaitProgress waits until all writers and the moves have advanced. The producer must also see the moves: a failover alone
// changes the leader of each of its three partitions at most once.
func (c *chaos) awaitProgress() {
	c.t.Helper()
	before := c.input.leaderChanges.Load()
	c.awaitSteps(2, c.transfers.activity, c.keys, c.moves)
	c.eventually(func() error {
		if n := c.input.leaderChanges.Load() - before; n <= 3 {
			return fmt.Errorf("the producer has followed only %d changes of leaders; the last error of a move is %v", n, *c.moves.failure.Load())
		}
		return nil
	})
}

// injectFault causes one fault, and ends it. Half of the faults of a single broker are aimed at the one with the root.
func (c *chaos) injectFault() {
	leader := c.awaitReplicas()
	victim := []*localcluster.Node{leader, c.anyBroker()}[c.random.IntN(2)]
	faults := []string{"kill", "pause", "stop", "drain", "kill all", "lose a disk", "flip bits"}
	fault := faults[c.random.IntN(len(faults))]
	if fault == "lose a disk" || fault == "flip bits" {
		victim = c.unlucky
	}
	c.t.Logf("%s: %s (%s) while %s leads", time.Now().Format(time.TimeOnly), fault, victim.Name, leader.Name)
	switch fault {
	case "kill":
		c.must(victim.Kill())
		c.awaitProgress()
	case "pause":
		c.must(victim.Signal(syscall.SIGSTOP))
		c.awaitProgress()
		c.must(victim.Signal(syscall.SIGCONT))
	case "stop":
		c.must(victim.Stop(c.ctx))
	case "drain":
		c.drain(victim)
		c.cli("node", "undrain", victim.Name)
	case "kill all":
		for _, n := range c.Nodes() {
			c.must(n.Kill())
		}
	case "lose a disk":
		c.must(victim.Kill())
		for _, dir := range c.glob(victim.Data(), "stream-*") {
			c.must(os.RemoveAll(dir))
		}
	case "flip bits":
		c.must(victim.Kill())
		c.flipBits(c.random, c.fragments(victim)...)
	}
	for _, n := range c.Nodes() {
		c.must(n.Start(c.ctx))
	}
	c.awaitProgress()
}

func (c *chaos) checkJob(earlier time.Time) {
	c.eventually(func() error {
		if info, err := c.Client(token.Read).Stream(c.ctx, "credits"); info.Records < int64(c.input.sent) {
			return errors.Join(fmt.Errorf("the job has copied %d of %d records", info.Records, c.input.sent), err)
		}
		return nil
	})
	c.checkCopies(earlier)
	if n := c.checkCopies(time.Now()); n != c.input.sent {
		c.t.Errorf("the job has copied %d of %d records", n, c.input.sent)
	}
}

func (c *chaos) startBackups() {
	random := rand.New(rand.NewPCG(c.random.Uint64(), 0))
	taken := 0
	c.backups = c.repeat("backups", time.Second, func() error {
		ctx, cancel := context.WithTimeout(c.ctx, 20*time.Second)
		defer cancel()
		b := backup{records: c.input.count(), transactions: int(c.transfers.succeeded.Load()), changes: int(c.keys.succeeded.Load())}
		err := c.Client(token.Admin).BackupStreams(ctx, func(r io.Reader) (err error) {
			b.archive, err = io.ReadAll(r)
			return err
		})
		if err != nil {
			return err
		}
		taken++
		if random.IntN(taken) == 0 {
			c.backup = b
		}
		return nil
	})
}

// checkBackup restores the backup to a single server. It must have one moment of the history.
func (c *chaos) checkBackup() {
	file := filepath.Join(c.Dir(), "backup.tar")
	c.must(os.WriteFile(file, c.backup.archive, 0o600))
	restored := startCluster(c.t, localcluster.Options{NamePrefix: "restored-", Streams: map[string]any{}, Prepare: func(to *localcluster.Cluster) error {
		_, err := to.Run(c.ctx, "stream", "restore", file, "--data-dir", to.Servers()[0].Data())
		return err
	}})
	records := restored.readAll("input")
	c.must(checkRecords(records, max(len(records), c.backup.records)))
	c.transfers.checkStored(restored, c.backup.transactions)
	restored.checkStoredKeys(c.backup.changes)
	if n := restored.checkCopies(time.Now()); n > len(records) {
		c.t.Errorf("the backup has %d copies of %d records", n, len(records))
	}
}
