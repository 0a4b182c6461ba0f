//go:build integration

package streams

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// feed calls write with 0, 1, 2 and so on in the background, about 100 times a second. stop returns the number of calls.
func (a *agent) feed(write func(n int) error) (stop func() int) {
	ctx, cancel := context.WithCancel(a.ctx)
	var writing sync.WaitGroup
	var n int
	writing.Go(func() {
		for ; ctx.Err() == nil; <-time.After(10 * time.Millisecond) {
			if err := write(n); err != nil && a.ctx.Err() == nil {
				a.t.Errorf("call %d in the background: %v", n, err)
				a.cancel()
			}
			n++
		}
	})
	stop = func() int {
		cancel()
		writing.Wait()
		return n
	}
	a.t.Cleanup(func() { stop() })
	return stop
}

// feedTopic is like feed with an idempotent producer.
func (a *agent) feedTopic(record func(n int) *kgo.Record) (stop func() int) {
	producer := a.kafkaClient(kgo.StopProducerOnDataLossDetected())
	return a.feed(func(n int) error { return producer.ProduceSync(a.ctx, record(n)).FirstErr() })
}

// committedReader consumes a topic from its start with isolation.level=read_committed.
type committedReader struct {
	*agent
	client  *kgo.Client
	topic   string
	records []*kgo.Record
}

func (a *agent) readCommitted(topic string) *committedReader {
	return &committedReader{agent: a, topic: topic, client: a.kafkaClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))}
}

// await reads until it has at least n records, and returns all.
func (r *committedReader) await(n int) []*kgo.Record {
	r.t.Helper()
	for len(r.records) < n {
		if r.ctx.Err() != nil {
			r.t.Fatalf("%s has %d committed records, want %d", r.topic, len(r.records), n)
		}
		r.records = append(r.records, r.client.PollFetches(r.ctx).Records()...)
	}
	return r.records
}

// advance waits for a transaction that commits after the call, which proves that the topic's producer is working.
func (r *committedReader) advance() {
	r.t.Helper()
	var ends kadm.ListedOffsets
	r.eventually(func() (err error) {
		ends, err = kadm.NewClient(r.client).ListEndOffsets(r.ctx, r.topic)
		return cmp.Or(err, ends.Error())
	})
	for i := len(r.records); ; i++ {
		if record := r.await(i + 1)[i]; record.Offset >= ends[r.topic][record.Partition].Offset {
			return
		}
	}
}

// failOver kills the leader while the topic is being written, and waits until the writes continue without it.
func (r *committedReader) failOver() {
	r.t.Helper()
	r.advance()
	r.withoutLeader(r.advance)
}

// checkTwice checks n records as this reader has seen them during the faults, and as a new reader sees them afterwards.
func (r *committedReader) checkTwice(n int, check func([]*kgo.Record) error) {
	r.t.Helper()
	for _, reader := range []*committedReader{r, r.readCommitted(r.topic)} {
		if records := reader.await(n); len(records) != n {
			r.t.Fatalf("%s has %d committed records, want %d (%v)", r.topic, len(records), n, check(records))
		}
		r.must(check(reader.records))
	}
	r.t.Logf("%s has %d committed records", r.topic, n)
}

// memberID waits until a group has one member, and returns its id.
func (a *agent) memberID(group string) (id string) {
	a.t.Helper()
	admin := kadm.NewClient(a.kafkaClient())
	a.eventually(func() error {
		groups, err := admin.DescribeGroups(a.ctx, group)
		if len(groups[group].Members) != 1 {
			return errors.Join(fmt.Errorf("the group is %+v", groups[group]), err)
		}
		id = groups[group].Members[0].MemberID
		return nil
	})
	return id
}

// awaitCompaction waits until the first record of one of a topic's partitions has been removed.
func (a *agent) awaitCompaction(topic string) {
	a.t.Helper()
	a.eventually(func() error {
		r := a.readCommitted(topic)
		defer r.client.Close()
		if r.await(1)[0].Offset == 0 {
			return fmt.Errorf("%s has not been compacted", topic)
		}
		return nil
	})
}

// TestKafkaStreams counts events by word and by window, with a repartition topic and two state stores. Each event yields
// one result of each kind, so the results of a key must be 1, 2, 3 and so on.
func TestKafkaStreams(t *testing.T) {
	t.Parallel()
	a, began := startReplicated(t), time.Now().Truncate(time.Second)
	a.cli("stream", "create", "events", "--if-not-exists")
	a.cli("stream", "create", "counts", "--if-not-exists")
	event := func(n int) *kgo.Record {
		return &kgo.Record{Topic: "events", Key: fmt.Append(nil, n), Value: fmt.Append(nil, "word", n%7), Timestamp: began.Add(time.Duration(n) * time.Millisecond)}
	}
	state := t.TempDir()
	run := func() (kill func()) {
		_, kill = a.background(a.jvm([]string{"streams"}, "testdata/Counts.java", a.bootstrap(), state))
		return kill
	}
	kill, stop, counts := run(), a.feedTopic(event), a.readCommitted("counts")
	counts.advance()
	a.awaitCompaction("counts-totals-changelog")
	a.awaitSteps(1, a.keepMoving(0, 2*time.Second, "events", "counts", "counts-totals-changelog"))
	before := a.memberID("counts")
	counts.failOver()
	if after := a.memberID("counts"); after != before { // It has then discarded its state, and restored it from the changelogs.
		t.Errorf("the application was member %s of its group before the failover, and is now %s", before, after)
	}
	kill()
	tasks, err := filepath.Glob(filepath.Join(state, "counts", "*_*"))
	if err != nil || len(tasks) == 0 {
		t.Fatalf("the application has no local state (%v)", err)
	}
	for _, dir := range tasks { // The next instance must restore the stores from the compacted changelogs.
		a.must(os.RemoveAll(dir))
	}
	run()
	counts.failOver()

	events, want := stop(), map[string]int{}
	for n := range events {
		e := event(n)
		want[string(e.Value)]++
		want[fmt.Sprintf("%s@%d", e.Value, e.Timestamp.Truncate(time.Second).UnixMilli())]++
	}
	counts.checkTwice(2*events, func(records []*kgo.Record) error {
		got := map[string]int{}
		for _, r := range records {
			got[string(r.Key)]++
			if string(r.Value) != strconv.Itoa(got[string(r.Key)]) {
				return fmt.Errorf("result %d of %s is %s", got[string(r.Key)], r.Key, r.Value)
			}
		}
		if !maps.Equal(got, want) {
			return fmt.Errorf("the counts are %v, want %v", got, want)
		}
		return nil
	})
}

// TestKafkaSink copies a topic with Weir's own Kafka connector, while partitions move, and brokers and the job are killed.
func TestKafkaSink(t *testing.T) {
	t.Parallel()
	a := startReplicated(t)
	a.cli("stream", "create", "input", "--if-not-exists")
	a.cli("stream", "create", "output", "--if-not-exists")
	run := func() (kill func()) {
		_, kill = a.background(a.CLI(a.ctx, "sql", "--state", filepath.Join(a.Dir(), "state"), "--checkpoint-interval", "100ms", "--parallelism", "2", "-e", fmt.Sprintf(`
			CREATE TABLE input (n bigint) WITH (connector = 'kafka', topic = 'input', brokers = '%s', 'scan.startup.mode' = 'earliest-offset');
			CREATE TABLE output (n bigint) WITH (connector = 'kafka', topic = 'output', brokers = '%[1]s', 'sink.delivery-guarantee' = 'exactly-once');
			INSERT INTO output SELECT n FROM input`, a.bootstrap())))
		return kill
	}
	value := func(n int) []byte { return fmt.Appendf(nil, `{"n":%d}`, n) }
	kill, output := run(), a.readCommitted("output")
	stop := a.feedTopic(func(n int) *kgo.Record { return &kgo.Record{Topic: "input", Key: value(n), Value: value(n)} })
	a.awaitSteps(1, a.keepMoving(0, 2*time.Second, "input", "output"))
	output.failOver()
	kill()
	run()
	output.failOver()

	total := stop()
	output.checkTwice(total, func(records []*kgo.Record) error {
		copies := map[string]int{}
		for _, r := range records {
			copies[string(r.Value)]++
		}
		for n := range total {
			if got := copies[string(value(n))]; got != 1 {
				return fmt.Errorf("record %d has %d copies", n, got)
			}
		}
		return nil
	})
}
