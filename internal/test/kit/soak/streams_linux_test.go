package soak

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"log/slog"
	"maps"
	"net"
	"os"
	"path/filepath"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/kafka"
)

// The load of the stream soak. Each transaction writes to both partitions of three topics.
const (
	txnInterval = 100 * time.Millisecond
	eventBytes  = 2000
	// hotKeys are updated for ever. Each transaction also creates a key, and deletes the one from liveKeys transactions before.
	hotKeys, liveKeys = 20, 50
	abortEvery        = 7
)

// TestStreamSoak runs a broker and its clients in this process for WEIR_STREAM_SOAK_TIME, which `make stream-soak` sets.
// Retention and the size of files are in proportion to that time, so that a short run also reaches a steady state.
func TestStreamSoak(t *testing.T) {
	text := os.Getenv("WEIR_STREAM_SOAK_TIME")
	if text == "" {
		t.Skip("it takes an hour: make stream-soak")
	}
	lasts, err := time.ParseDuration(text)
	if err != nil || lasts < time.Minute {
		t.Fatalf("WEIR_STREAM_SOAK_TIME=%q: want a time of at least 1m", text)
	}
	period := lasts / samples
	s := startStreams(t, period)
	s.follow("consumer group", true, kgo.ConsumerGroup("followers"), kgo.ServerSideBalancer(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	s.follow("share group", false, kgo.ShareGroup("workers"))

	var all [][]gauge
	ticker := time.NewTicker(txnInterval)
	defer ticker.Stop()
	for range samples {
		producer := s.client(kgo.TransactionalID("soak")) // aborts the transaction that the previous one has left open
		for end := time.Now().Add(period); time.Now().Before(end); <-ticker.C {
			if s.committed%abortEvery == 0 {
				s.write(producer, -1)
				s.must(producer.EndTransaction(s.ctx, kgo.TryAbort))
			}
			s.commit(producer)
		}
		s.verify()
		s.write(producer, -1)
		producer.Close()
		all = append(all, s.measure())
		t.Logf("%d transactions: %v", s.committed, all[len(all)-1])
	}
	var rows []Row
	for g, first := range all[0] {
		rows = append(rows, compare(first.name, len(all), first.slack, func(i int) float64 { return all[i][g].value }))
	}
	t.Logf("%d transactions in %s; %d objects uploaded, %d reads of objects, %d deleted\n%s",
		s.committed, lasts, s.bucket.uploads.Load(), s.bucket.reads.Load(), s.bucket.deletes.Load(), Table(rows))
	for _, r := range rows {
		if r.Rises() {
			t.Errorf("%s: %.1f early, %.1f late, and %.1f at most: something grows with the age of the log", r.Name, r.Early, r.Late, r.Most)
		}
	}
	if s.bucket.uploads.Load() < 10 || s.bucket.deletes.Load() < 10 || s.bucket.reads.Load() == 0 {
		t.Error("the bucket was hardly used")
	}
}

// streamSoak is one run. Only its followers have other goroutines.
type streamSoak struct {
	t          *testing.T
	ctx        context.Context
	log        *streamlog.Log
	dir, addr  string
	bucket     *dirBucket
	extentSize int64
	// committed is the number of the latest committed transaction.
	committed int64
	// table has the expected contents of each partition of the compacted topic.
	table map[string]int64
	// followed has, for each follower and partition, the number up to which it has received all transactions.
	followed map[string]*[2]atomic.Int64
}

func (s *streamSoak) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(cmp.Or(context.Cause(s.ctx), err))
	}
}

func startStreams(t *testing.T, period time.Duration) *streamSoak {
	s := &streamSoak{t: t, ctx: t.Context(), dir: t.TempDir(), bucket: &dirBucket{dir: t.TempDir()}, table: map[string]int64{},
		extentSize: max(int64(period/txnInterval)*eventBytes/2, 32<<10), followed: map[string]*[2]atomic.Int64{}}
	logger := slog.New(slog.NewTextHandler(t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	s.must(err)
	s.addr = listener.Addr().String()
	s.log, err = streamlog.Open(streamlog.Options{Dir: s.dir, Bucket: s.bucket, ExtentSize: s.extentSize, LocalBytes: 2 * s.extentSize,
		IndexCache: 256 << 10, BucketCache: 4 << 20, MaintenanceInterval: max(period/10, 250*time.Millisecond), Log: logger})
	s.must(err)
	t.Cleanup(func() { s.must(s.log.Close()) })
	// A scan must end before the tombstones that it has not reached expire.
	retention := strconv.FormatInt(max(4*period, 6*time.Second).Milliseconds(), 10)
	for name, config := range map[string]streamlog.Config{
		"events": {"retention.ms": retention},
		"table":  {"cleanup.policy": "compact", "delete.retention.ms": retention},
		"window": {"cleanup.policy": "compact,delete", "retention.ms": retention},
	} {
		_, err := s.log.Create(s.ctx, streamlog.Stream{Name: name, Partitions: 2, Config: config}, false)
		s.must(err)
	}
	commit, err := s.log.PutValues(s.ctx, "group settings", map[string][]byte{"share.auto.offset.reset/workers": []byte("earliest")})
	s.must(err)
	s.must(commit.Wait(s.ctx))
	server, err := kafka.NewServer(s.log, kafka.Options{Advertise: s.addr, Log: logger})
	s.must(err)
	ctx, stop := context.WithCancel(context.WithoutCancel(s.ctx))
	served := make(chan error)
	go func() { served <- server.Serve(ctx, listener) }()
	t.Cleanup(func() {
		stop()
		s.must(<-served)
	})
	return s
}

func (s *streamSoak) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(options, kgo.SeedBrokers(s.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	s.must(err)
	return c
}

// payload is the value of a record of transaction n. Transactions that will be aborted have the number -1.
func payload(n int64, size int) []byte {
	return []byte(strings.Repeat(fmt.Sprintf("%19d;", n), size/20))
}

// numberOf returns the transaction of a record, unless that is damaged or was aborted.
func numberOf(r *kgo.Record) (int64, error) {
	first, _, _ := strings.Cut(string(r.Value), ";")
	n, err := strconv.ParseInt(strings.TrimSpace(first), 10, 64)
	size := map[string]int{"events": eventBytes, "table": 100, "window": 100}[r.Topic]
	if err != nil || n < 0 || string(r.Value) != string(payload(n, size)) {
		return 0, fmt.Errorf("offset %d of %s/%d has the value %.60q", r.Offset, r.Topic, r.Partition, r.Value)
	}
	return n, nil
}

// keysOf returns the keys that transaction n updates, creates and deletes.
func keysOf(n int64) (hot, created, deleted string) {
	return fmt.Sprint("hot", n%hotKeys), fmt.Sprint("key", n), fmt.Sprint("key", n-liveKeys)
}

// write begins a transaction, and sends the records and the offset of the next number with the values of n.
func (s *streamSoak) write(producer *kgo.Client, n int64) {
	s.must(producer.BeginTransaction())
	hot, created, deleted := keysOf(s.committed + 1)
	if n < 0 { // the next transaction must not hide the effects of this one
		hot, created, deleted = "aborted", fmt.Sprint("key", s.committed), fmt.Sprint("key", s.committed-1)
	}
	var records []*kgo.Record
	for p := range int32(2) {
		records = append(records,
			&kgo.Record{Topic: "events", Partition: p, Value: payload(n, eventBytes)},
			&kgo.Record{Topic: "table", Partition: p, Key: []byte(deleted)},
			&kgo.Record{Topic: "table", Partition: p, Key: []byte(hot), Value: payload(n, 100)},
			&kgo.Record{Topic: "table", Partition: p, Key: []byte(created), Value: payload(n, 100)},
			&kgo.Record{Topic: "window", Partition: p, Key: fmt.Append(nil, (s.committed+1)/2), Value: payload(n, 100)})
	}
	s.must(producer.ProduceSync(s.ctx, records...).FirstErr())
	id, epoch, err := producer.ProducerID(s.ctx)
	s.must(err)
	resp, err := (&kmsg.TxnOffsetCommitRequest{TransactionalID: "soak", Group: "input", ProducerID: id, ProducerEpoch: epoch, Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{Topic: "events", Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: max(n, 0)}}}},
	}).RequestWith(s.ctx, producer)
	s.must(err)
	s.must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

func (s *streamSoak) commit(producer *kgo.Client) {
	if got := s.log.Offsets("input")[streamlog.Partition{Stream: "events"}].Offset; got != s.committed {
		s.t.Fatalf("the committed offset is %d after transaction %d", got, s.committed)
	}
	s.write(producer, s.committed+1)
	s.must(producer.EndTransaction(s.ctx, kgo.TryCommit))
	s.committed++
	hot, created, deleted := keysOf(s.committed)
	s.table[hot], s.table[created] = s.committed, s.committed
	delete(s.table, deleted)
}

// follow starts a consumer of the topic events that must receive each committed record once. If it does not, the run ends.
func (s *streamSoak) follow(name string, ordered bool, options ...kgo.Opt) {
	c, complete := s.client(append(options, kgo.ConsumeTopics("events"))...), new([2]atomic.Int64)
	ctx, fail := context.WithCancelCause(s.ctx)
	s.ctx, s.followed[name] = ctx, complete
	ahead := [2]map[int64]bool{{}, {}}
	var running sync.WaitGroup
	running.Go(func() {
		for ctx.Err() == nil {
			fetches := c.PollFetches(ctx)
			if err := fetches.Err(); err != nil {
				fail(fmt.Errorf("%s: %w", name, err))
			}
			fetches.EachRecord(func(r *kgo.Record) {
				n, err := numberOf(r)
				last, ahead := &complete[r.Partition], ahead[r.Partition]
				if err == nil && (n <= last.Load() || ahead[n] || ordered && n != last.Load()+1) {
					err = fmt.Errorf("partition %d has transaction %d after %d", r.Partition, n, last.Load())
				}
				if err != nil {
					fail(fmt.Errorf("%s: %w", name, err))
				}
				for ahead[n] = true; ahead[last.Load()+1]; {
					delete(ahead, last.Add(1))
				}
			})
		}
	})
	s.t.Cleanup(func() {
		running.Wait()
		fail(nil)
		c.Close()
	})
}

// verify reads all topics from their start, and waits for the followers.
func (s *streamSoak) verify() {
	ctx, cancel := context.WithTimeout(s.ctx, patience)
	defer cancel()
	for _, topic := range []string{"events", "table", "window"} {
		for p, records := range s.scan(ctx, topic) {
			s.must(s.check(streamlog.Partition{Stream: topic, Index: int32(p)}, records))
		}
	}
	for name, complete := range s.followed {
		for min(complete[0].Load(), complete[1].Load()) < s.committed {
			select {
			case <-time.After(10 * time.Millisecond):
			case <-ctx.Done():
				s.must(fmt.Errorf("the %s has not received all of %d transactions", name, s.committed))
			}
		}
	}
	stats := s.log.Stats()
	s.must(errors.Join(stats.BucketFailure, stats.CompactionFailure, stats.Rejecting))
	if stats.CorruptFiles > 0 || stats.OpenTxns > 0 {
		s.t.Fatalf("%d files are corrupt, and %d transactions are open", stats.CorruptFiles, stats.OpenTxns)
	}
}

// scan returns the committed records of a topic, up to the latest transaction.
func (s *streamSoak) scan(ctx context.Context, topic string) (records [2][]*kgo.Record) {
	c := s.client(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(50*time.Millisecond))
	defer c.Close()
	for done := [2]bool{}; !done[0] || !done[1]; {
		fetches := c.PollFetches(ctx)
		s.must(fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			n, _ := numberOf(r) // check reports the error
			records[r.Partition], done[r.Partition] = append(records[r.Partition], r), n == s.committed
		})
	}
	return records
}

func (s *streamSoak) check(p streamlog.Partition, records []*kgo.Record) error {
	retained, err := s.log.Range(p)
	if err != nil {
		return err
	}
	table, previous := map[string]int64{}, int64(0)
	for _, r := range records {
		if r.Value == nil {
			delete(table, string(r.Key))
			continue
		}
		n, err := numberOf(r)
		table[string(r.Key)] = n
		if err != nil {
			return err
		}
		// Two transactions in a row have the same key in the topic window.
		if step := map[string]int64{"events": 1, "window": 2}[p.Stream]; step > 0 && previous > 0 && (n <= previous || n/step > previous/step+1) {
			return fmt.Errorf("%s has transaction %d after %d", p, n, previous)
		}
		if r.Offset >= retained.Start { // retention may have overtaken the scan before that
			previous = n
		}
	}
	if p.Stream == "table" && !maps.Equal(table, s.table) {
		return fmt.Errorf("%s has %v, want %v", p, table, s.table)
	}
	return nil
}

// gauge is one measurement. slack is how much it may grow by chance, beyond the tolerance.
type gauge struct {
	name         string
	value, slack float64
}

func (g gauge) String() string { return fmt.Sprintf("%s=%.1f", g.name, g.value) }

func (s *streamSoak) measure() []gauge {
	const mb = 1 << 20
	var memory runtime.MemStats
	runtime.GC()
	runtime.GC() // empties the pools
	runtime.ReadMemStats(&memory)
	open, err := os.ReadDir("/proc/self/fd")
	s.must(err)
	files, disk := s.usage(s.dir)
	objects, bucket := s.usage(s.bucket.dir)
	var compacted int64
	for i := range int32(2) {
		compacted += s.log.Size(streamlog.Partition{Stream: "table", Index: i})
	}
	extent := float64(s.extentSize) / mb
	return []gauge{
		{"live heap, MB", float64(memory.HeapAlloc) / mb, 1}, {"goroutines", float64(runtime.NumGoroutine()), 8},
		{"open files", float64(len(open)), 4}, {"files", files, 8}, {"disk, MB", disk / mb, 2 * extent},
		{"objects", objects, 4}, {"bucket, MB", bucket / mb, 2 * extent}, {"compacted topic, MB", float64(compacted) / mb, extent},
	}
}

func (s *streamSoak) usage(dir string) (files, bytes float64) {
	entries, err := os.ReadDir(dir)
	s.must(err)
	for _, entry := range entries {
		if info, err := entry.Info(); err == nil { // or it has just been deleted
			files, bytes = files+1, bytes+float64(info.Size())
		}
	}
	return files, bytes
}

// dirBucket keeps its objects in a directory, so that they do not count as memory.
type dirBucket struct {
	dir                     string
	uploads, reads, deletes atomic.Int64
}

func (b *dirBucket) path(name string) string {
	return filepath.Join(b.dir, strings.ReplaceAll(name, "/", "_"))
}

func (b *dirBucket) Upload(_ context.Context, name string, data io.Reader) error {
	f, err := os.Create(b.path(name))
	if err != nil {
		return err
	}
	b.uploads.Add(1)
	_, err = io.Copy(f, data)
	return errors.Join(err, f.Close())
}

func (b *dirBucket) Read(_ context.Context, name string, p []byte, position int64) error {
	f, err := os.Open(b.path(name))
	if errors.Is(err, fs.ErrNotExist) {
		return streamlog.ErrNoObject
	} else if err != nil {
		return err
	}
	b.reads.Add(1)
	if _, err = f.ReadAt(p, position); errors.Is(err, io.EOF) {
		err = streamlog.ErrCorrupt
	}
	return errors.Join(err, f.Close())
}

func (b *dirBucket) Delete(_ context.Context, name string) error {
	b.deletes.Add(1)
	return os.RemoveAll(b.path(name))
}
