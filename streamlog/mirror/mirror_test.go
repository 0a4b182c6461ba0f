package mirror

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/internal/test/kit/streamtest"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/batch"
)

// realBroker is set in the integration tests.
var realBroker string

type rig struct {
	*streamtest.Server
	Options
	t       *testing.T
	brokers []string
	topic   string
	admin   *kadm.Client
	// want has the committed records of each partition.
	want [2][]string
}

func start(t *testing.T) *rig {
	r := &rig{Server: streamtest.Start(t), t: t, brokers: []string{realBroker}, topic: "mirror-" + rand.Text()}
	if realBroker == "" {
		fake, err := kfake.NewCluster(kfake.NumBrokers(2))
		r.must(err)
		t.Cleanup(fake.Close)
		r.brokers = fake.ListenAddrs()
	}
	weir, err := client.New(client.Config{Addresses: []string{r.URL}})
	r.must(err)
	r.Options = Options{Kafka: r.client(), Weir: weir, Topics: regexp.MustCompile(r.topic), Refresh: 100 * time.Millisecond, Say: func(s string) { t.Log(s) }}
	r.admin = kadm.NewClient(r.Kafka)
	_, err = r.admin.CreateTopic(t.Context(), 2, 1, map[string]*string{"retention.ms": new("-1"), "max.message.bytes": new("2000000")}, r.topic)
	r.must(err)
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rig) client(more ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append(more, kgo.SeedBrokers(r.brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50*time.Millisecond), kgo.UnknownTopicRetries(-1))...)
	r.must(err)
	r.t.Cleanup(c.Close)
	return c
}

func describe(offset, timestamp int64, key, value, header []byte) string {
	return fmt.Sprintf("%d@%d %q=%.20q/%d/%v %q", offset, timestamp, key, value, len(value), value == nil, header)
}

func (r *rig) produce(by *kgo.Client, committed bool, partition int32, values ...[]byte) {
	r.t.Helper()
	var records []*kgo.Record
	for i, v := range values {
		records = append(records, &kgo.Record{Topic: r.topic, Partition: partition, Key: fmt.Append(nil, i), Value: v,
			Timestamp: time.UnixMilli(int64(5000 - i)), Headers: []kgo.RecordHeader{{Key: "h", Value: fmt.Append(nil, -i)}}})
	}
	r.must(by.ProduceSync(r.t.Context(), records...).FirstErr())
	for _, c := range records {
		if committed {
			r.want[partition] = append(r.want[partition], describe(c.Offset, c.Timestamp.UnixMilli(), c.Key, c.Value, c.Headers[0].Value))
		}
	}
}

// difference compares the stream with the committed records.
func (r *rig) difference() error {
	for i, want := range r.want {
		p := streamlog.Partition{Stream: r.topic, Index: int32(i)}
		offsets, err := r.Log().Range(p)
		var got []string
		reader := r.Log().NewReader()
		_, failed := reader.Records(p, offsets.Start, func(c batch.Record) bool {
			for _, header := range c.Headers.All {
				got = append(got, describe(c.Offset, c.Timestamp, c.Key, c.Value, header))
			}
			return true
		})
		reader.Close()
		if err != nil || failed != nil || !slices.Equal(got, want) {
			return fmt.Errorf("partition %d: %w\n got %q\nwant %q", i, errors.Join(err, failed), got, want)
		}
	}
	return nil
}

func (r *rig) offsets(at int64) (o kadm.Offsets) {
	o.AddOffset(r.topic, 0, at, -1)
	return o
}

func TestMirrorAndPromote(t *testing.T) {
	r, ctx := start(t), t.Context()
	large := []byte(strings.Repeat(rand.Text(), 12_000))
	r.produce(r.Kafka, true, 0, []byte("a"), []byte("b"), nil, []byte{}, large, large, large)
	_, err := r.admin.DeleteRecords(ctx, r.offsets(2))
	r.must(err)
	r.want[0] = r.want[0][2:]
	writer := r.client(kgo.TransactionalID(r.topic), kgo.ProducerBatchCompression(kgo.ZstdCompression()))
	for _, commit := range []bool{true, false, true, false} {
		r.must(writer.BeginTransaction())
		r.produce(writer, commit, 1, []byte("x"), large)
		r.must(writer.EndTransaction(ctx, kgo.TransactionEndTry(commit)))
	}
	r.must(writer.BeginTransaction()) // It waits for the markers of the previous one.
	r.produce(writer, false, 1, []byte("open"))
	r.must(r.admin.CommitAllOffsets(ctx, r.topic, r.offsets(5)))

	var lost atomic.Bool
	r.LoseResponse.Store(new(func(q *http.Request) bool { return strings.HasSuffix(q.URL.Path, "/mirror") && !lost.Swap(true) }))
	r.Promote = true
	if err := Run(ctx, r.Options); err == nil || !strings.Contains(err.Error(), "open transaction") {
		t.Fatalf("promoting during a transaction: %v", err)
	}
	r.must(r.difference())
	st, err := r.Log().Stream(r.topic)
	r.must(err)
	if _, err := r.Log().AppendRecords(ctx, st, map[int32][]batch.Record{0: {{}}}); !errors.Is(err, streamlog.ErrReadOnly) {
		t.Fatalf("writing to a mirror: %v", err)
	}

	r.must(writer.EndTransaction(ctx, kgo.TryAbort))
	r.await(func() error { return Run(ctx, r.Options) })
	r.must(r.difference())
	first := streamlog.Partition{Stream: r.topic}
	offsets, _ := r.Log().Range(first)
	next, err := r.Log().AppendRecords(ctx, st, map[int32][]batch.Record{1: {{}}})
	if committed := r.Log().Offsets(r.topic)[first].Offset; err != nil || next[1] != 14 || committed != 5 || offsets.Start != 2 ||
		st.Config["max.message.bytes"] != "2000000" {
		t.Errorf("the next offset is %v (%v), the group is at %d, the range is %v, and the settings are %v", next, err, committed, offsets, st.Config)
	}
	if err := Run(ctx, r.Options); err == nil || !strings.Contains(err.Error(), "already been promoted") {
		t.Errorf("mirroring after the promotion: %v", err)
	}
}

func (r *rig) await(attempt func() error) {
	r.t.Helper()
	for deadline := time.Now().Add(time.Minute); ; <-time.After(100 * time.Millisecond) {
		if err := attempt(); err == nil || time.Now().After(deadline) {
			r.must(err)
			return
		}
	}
}

func TestTwoMirrorsFollow(t *testing.T) {
	r := start(t)
	ctx, stop := context.WithCancel(t.Context())
	r.Follow = true
	done := make(chan error)
	for range 2 {
		go func() { done <- Run(ctx, r.Options) }()
	}
	defer func() {
		stop()
		r.must(errors.Join(<-done, <-done))
	}()
	for i := range 20 {
		r.produce(r.Kafka, true, int32(i%2), fmt.Append(nil, i))
	}
	r.await(r.difference)
	for _, at := range []int64{8, 3} { // The group is reset in Kafka.
		r.must(r.admin.CommitAllOffsets(ctx, r.topic, r.offsets(at)))
		r.await(func() error {
			if got := r.Log().Offsets(r.topic)[streamlog.Partition{Stream: r.topic}].Offset; got != at {
				return fmt.Errorf("the group is at %d, want %d", got, at)
			}
			return nil
		})
	}
}

func TestSchemasKeepTheirIDs(t *testing.T) {
	r, ctx := start(t), t.Context()
	from, err := sr.NewClient(sr.URLs(streamtest.Start(t).URL + streams.SchemaRegistryPath))
	r.must(err)
	to, err := sr.NewClient(sr.URLs(r.URL + streams.SchemaRegistryPath))
	r.must(err)
	r.Options.Registry = from
	r.must(from.SetCompatibility(ctx, sr.SetCompatibility{Level: sr.CompatNone})[0].Err)
	for _, s := range []sr.SubjectSchema{
		{Subject: "gone", Schema: sr.Schema{Schema: `"int"`}},
		{Subject: "z", Schema: sr.Schema{Schema: `{"type":"enum","name":"e","symbols":["a"]}`}},
		{Subject: "a", Schema: sr.Schema{Schema: `"string"`}},
		{Subject: "a", Schema: sr.Schema{Schema: `{"type":"array","items":"e"}`, References: []sr.SchemaReference{{Name: "e", Subject: "z", Version: 1}}}},
	} {
		_, err := from.CreateSchema(ctx, s.Subject, s.Schema)
		r.must(err)
	}
	_, err = from.DeleteSubject(ctx, "gone", sr.SoftDelete)
	r.must(err)
	for range 2 {
		r.must(Run(ctx, r.Options))
		latest, err := to.SchemaByVersion(ctx, "a", -1)
		subjects, _ := to.Subjects(ctx)
		deleted, _ := to.SchemaByID(ctx, 1)
		if err != nil || latest.ID != 4 || latest.Version != 2 || fmt.Sprint(subjects) != "[a z]" || deleted.Schema != `"int"` {
			t.Fatalf("got %+v, %v, the subjects %q and the deleted schema %+v", latest, err, subjects, deleted)
		}
	}
	if added, err := to.CreateSchema(ctx, "a", sr.Schema{Schema: `"long"`}); err != nil || added.ID != 5 {
		t.Fatalf("registering after the import: %+v, %v", added, err)
	}
	_, err = from.CreateSchema(ctx, "b", sr.Schema{Schema: `"boolean"`})
	r.must(err)
	if err := Run(ctx, r.Options); err == nil || !strings.Contains(err.Error(), "the id 5 belongs to another schema") {
		t.Errorf("a taken id: %v", err)
	}
}
