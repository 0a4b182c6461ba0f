package upgrade

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/streamlog/batch"
	"github.com/weirflow/weir/web/token"
)

// The sections of the expected content of streams. Archives contain these names, and the formats of the lines.
const (
	committedRecords = "committed records"
	abortedRecords   = "aborted records"
	// compactedRecords are those that compaction has not been seen to remove, and latestRecords those that it must keep.
	compactedRecords = "compacted records"
	latestRecords    = "latest records"
	historyRows      = "history"
	topics           = "topics"
	groupOffsets     = "offsets"
	groupMembers     = "members"
	groupSettings    = "settings of groups"
	unfinishedTasks  = "unfinished records of the share group"
	schemas          = "schemas"
	quotas           = "quotas"
	idempotentID     = "id of the idempotent producer"
)

// kafka returns a client that lasts until the end of the test, unless it is closed earlier.
func (s *site) kafka(options ...kgo.Opt) *kgo.Client {
	var brokers []string
	for _, n := range s.Servers() {
		brokers = append(brokers, n.Kafka)
	}
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.WithContext(s.ctx), kgo.SeedBrokers(brokers...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond), kgo.UnknownTopicRetries(-1),
	}, options...)...)
	s.must(err)
	s.t.Cleanup(c.Close)
	return c
}

func (s *site) admin() *kadm.Client { return kadm.NewClient(s.kafka()) }

func (s *site) registry() *sr.Client {
	urls, transport := s.Client(token.Admin).SchemaRegistry()
	c, err := sr.NewClient(sr.URLs(urls...), sr.HTTPClient(&http.Client{Transport: transport, Timeout: time.Minute}))
	s.must(err)
	return c
}

func (s *site) createStream(name string, partitions int32, config map[string]*string) {
	created, err := s.admin().CreateTopic(s.ctx, partitions, -1, config, name)
	s.must(err)
	s.want.add(topics, fmt.Sprintf("%s id %s, %d partitions", name, created.ID, partitions))
	for key, value := range config {
		s.want.add(topics, name+" "+key+" "+*value)
	}
}

// createStreams creates the streams and the settings. No stream has a retention by time, because archives grow old.
func (s *site) createStreams() {
	admin := s.admin()
	_, err := admin.CreateTopic(s.ctx, 1, -1, nil, "deleted")
	s.must(err)
	s.produce(s.kafka(), &kgo.Record{Topic: "deleted", Value: []byte("deleted")})
	s.createStream("events", 3, map[string]*string{"retention.bytes": new("1000000000")})
	s.createStream("payments", 2, nil)
	s.createStream("retries", 1, nil)
	s.createStream("tasks", 1, nil)
	s.createStream("latest", 2, map[string]*string{"cleanup.policy": new("compact"), "max.compaction.lag.ms": new("1000")})
	s.createStream("orders", 2, map[string]*string{"iceberg.location": new(inBucket("history")), "iceberg.commit.interval.ms": new("1000")})
	_, err = admin.DeleteTopic(s.ctx, "deleted")
	s.must(err)

	s.configureGroup("workers", "share.auto.offset.reset", "earliest")
	s.configureGroup("workers", "share.delivery.count.limit", "1000")
	s.configureGroup("consumer", "consumer.session.timeout.ms", "1800000")
	altered, err := admin.AlterClientQuotas(s.ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("limited")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 12345}},
	}})
	s.must(err)
	s.must(altered[0].Err)
	s.want.add(quotas, "client-id limited producer_byte_rate 12345")

	s.register("json-value", sr.Schema{Type: sr.TypeJSON, Schema: `{"type":"object"}`})
	s.register("protobuf-value", sr.Schema{Type: sr.TypeProtobuf, Schema: "syntax = \"proto3\";\nmessage M {\n  int64 n = 1;\n}\n"})
	s.must(s.registry().SetCompatibility(s.ctx, sr.SetCompatibility{Level: sr.CompatFull}, "json-value")[0].Err)
	s.want.add(schemas, "json-value FULL")
	s.createProducer()
}

func (s *site) configureGroup(group, key, value string) {
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: key, Value: &value}},
	}}}
	response, err := request.RequestWith(s.ctx, s.kafka())
	s.must(err)
	s.must(kerr.ErrorForCode(response.Resources[0].ErrorCode))
	s.want.add(groupSettings, group+" "+key+" "+value)
}

func (s *site) register(subject string, schema sr.Schema) (id int) {
	created, err := s.registry().CreateSchema(s.ctx, subject, schema)
	s.must(err)
	created.Schema = schema
	s.want.add(schemas, schemaLine(created))
	return created.ID
}

func (s *site) exportEvery(milliseconds string) {
	s.cli("stream", "alter", "orders", "--config", "iceberg.commit.interval.ms="+milliseconds)
	s.want.replace(topics, "orders iceberg.commit.interval.ms", milliseconds)
}

// produce waits for the acknowledgements, which set the offsets of the records.
func (s *site) produce(c *kgo.Client, records ...*kgo.Record) []*kgo.Record {
	s.t.Helper()
	s.must(c.ProduceSync(s.ctx, records...).FirstErr())
	return records
}

func (s *site) expect(section string, records []*kgo.Record) {
	for _, r := range records {
		s.want.add(section, recordLine(r))
	}
}

// writeStreams writes to every stream, and advances every group. Rounds count from 0.
func (s *site) writeStreams(round int) {
	s.writeEvents(round)
	s.begin("committed", 10+int64(round)).commit()
	s.begin("aborted", 20+int64(round)).abort()
	s.expect(committedRecords, s.sendBatch(round))
	s.writeLatest(round)
	s.writeOrders(round)
	s.consumeInGroup("classic", kgo.SessionTimeout(30*time.Minute))
	s.consumeInGroup("consumer", kgo.ServerSideBalancer(), kgo.Balancers(kgo.StickyBalancer()))
	s.shareTasks(round)
}

// writeEvents writes batches with each codec, with headers, and with null and empty keys and values.
func (s *site) writeEvents(round int) {
	codecs := []kgo.CompressionCodec{
		kgo.NoCompression(), kgo.GzipCompression(), kgo.SnappyCompression(), kgo.Lz4Compression(), kgo.ZstdCompression(),
	}
	for c, codec := range codecs {
		var records []*kgo.Record
		for i := range 30 {
			n := (round*len(codecs)+c)*30 + i
			records = append(records, &kgo.Record{
				Topic: "events", Partition: int32(n % 3), Timestamp: time.UnixMilli(began + int64(n)),
				Key: fmt.Append(nil, "key ", n%7), Value: fmt.Appendf(nil, "\x00\xff%040d", n),
				Headers: []kgo.RecordHeader{{Key: "round", Value: fmt.Append(nil, round)}},
			})
		}
		records[0].Key = nil
		records[1].Value = nil
		records[2].Value = []byte{}
		records[3].Headers = nil
		s.expect(committedRecords, s.produce(s.kafka(kgo.ProducerBatchCompression(codec)), records...))
	}
}

// writeLargeEvents makes a file large enough to be offloaded. The records take almost no space in an archive.
func (s *site) writeLargeEvents() {
	c := s.kafka(kgo.ProducerBatchCompression(kgo.NoCompression()))
	for partition := range int32(3) {
		r := &kgo.Record{Topic: "events", Partition: partition, Value: bytes.Repeat(fmt.Append(nil, partition), 200_000)}
		s.expect(committedRecords, s.produce(c, r))
	}
}

// truncateEvents moves the start of a partition into a batch, and before the offsets of the groups.
func (s *site) truncateEvents() {
	deleted, err := s.admin().DeleteRecords(s.ctx, kadm.Offsets{"events": {0: {Topic: "events", At: 2}}})
	s.must(err)
	s.must(deleted.Error())
	s.want.remove(committedRecords, "events/0@0")
	s.want.remove(committedRecords, "events/0@1")
}

// transaction is an open transaction, with its records and its offset.
type transaction struct {
	s       *site
	client  *kgo.Client
	records []*kgo.Record
	offset  int64
}

// begin writes to both partitions of payments, and an offset of the group billing, in a transaction.
func (s *site) begin(id string, offset int64) transaction {
	c := s.kafka(kgo.TransactionalID(id), kgo.TransactionTimeout(time.Hour))
	s.must(c.BeginTransaction())
	var records []*kgo.Record
	for i := range 4 {
		records = append(records, &kgo.Record{Topic: "payments", Partition: int32(i % 2), Value: fmt.Append(nil, id, " ", offset, i)})
	}
	s.produce(c, records...)

	producer, epoch, err := c.ProducerID(s.ctx)
	s.must(err)
	add := kmsg.AddOffsetsToTxnRequest{TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Group: "billing"}
	added, err := add.RequestWith(s.ctx, c)
	s.must(err)
	s.must(kerr.ErrorForCode(added.ErrorCode))
	topic, err := kadm.NewClient(c).ListTopics(s.ctx, "payments")
	s.must(err)
	commit := kmsg.TxnOffsetCommitRequest{
		TransactionalID: id, ProducerID: producer, ProducerEpoch: epoch, Group: "billing", Generation: -1,
		Topics: []kmsg.TxnOffsetCommitRequestTopic{{
			Topic: "payments", TopicID: topic["payments"].ID,
			Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: offset, LeaderEpoch: -1}},
		}},
	}
	committed, err := commit.RequestWith(s.ctx, c)
	s.must(err)
	s.must(kerr.ErrorForCode(committed.Topics[0].Partitions[0].ErrorCode))
	return transaction{s, c, records, offset}
}

func (t transaction) abort() {
	t.s.must(t.client.EndTransaction(t.s.ctx, kgo.TryAbort))
	t.s.expect(abortedRecords, t.records)
}

func (t transaction) commit() {
	t.s.must(t.client.EndTransaction(t.s.ctx, kgo.TryCommit))
	t.s.expect(committedRecords, t.records)
	t.s.want.replace(groupOffsets, "billing payments/0", fmt.Sprintf("%d %q", t.offset, ""))
}

// createProducer gets the id with which sendBatch writes.
func (s *site) createProducer() {
	id, _, err := s.kafka().ProducerID(s.ctx)
	s.must(err)
	s.want[idempotentID] = map[string]int{"id": int(id)}
}

// sendBatch sends the batch with a sequence number to the stream retries, and returns its record with the offset in the
// response.
func (s *site) sendBatch(sequence int) []*kgo.Record {
	r := &kgo.Record{Topic: "retries", Timestamp: time.UnixMilli(began), Value: fmt.Append(nil, sequence)}
	data := batch.Build(batch.Producer{ID: int64(s.want[idempotentID]["id"]), Sequence: int32(sequence)},
		batch.Record{Timestamp: began, Value: r.Value})
	c := s.kafka()
	var response *kmsg.ProduceResponse
	s.eventually(func() error { // The partition may be moving.
		metadata, err := kadm.NewClient(c).ListTopics(s.ctx, r.Topic)
		s.must(err)
		topic := metadata[r.Topic]
		request := kmsg.ProduceRequest{Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{{
			Topic: r.Topic, TopicID: topic.ID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: data}},
		}}}
		response, err = request.RequestWith(s.ctx, c.Broker(int(topic.Partitions[0].Leader)))
		if err == nil && response.Topics[0].Partitions[0].ErrorCode == kerr.NotLeaderForPartition.Code {
			return kerr.NotLeaderForPartition
		}
		return err
	})
	s.must(kerr.ErrorForCode(response.Topics[0].Partitions[0].ErrorCode))
	r.Offset = response.Topics[0].Partitions[0].BaseOffset
	return []*kgo.Record{r}
}

// retryBatch sends a batch of an archive again, and expects its original offset. The state of its producer is older than
// a day, so the first maintenance removes it, 30 seconds after the start. Only then may the batch be appended again.
func (s *site) retryBatch(sequence int) {
	r := s.sendBatch(sequence)
	if r[0].Offset == int64(sequence) {
		return
	}
	if time.Since(s.started) < 30*time.Second {
		s.t.Errorf("the retry of the batch at offset %d was appended at offset %d", sequence, r[0].Offset)
	}
	s.expect(committedRecords, r)
}

// writeLatest overwrites and deletes keys of the compacted stream. Each round leaves one more key unchanged.
func (s *site) writeLatest(round int) {
	c := s.kafka()
	for version := range 3 {
		var records []*kgo.Record
		for key := round; key < 20; key++ {
			r := &kgo.Record{Topic: "latest", Partition: int32(key % 2), Key: fmt.Append(nil, key), Value: fmt.Append(nil, round, version)}
			if version == 2 && key < 18 && key%5 == round+1 {
				r.Value = nil
			}
			records = append(records, r)
		}
		s.expect(compactedRecords, s.produce(c, records...))
		s.want.applyLatest(records)
	}
}

// applyLatest updates the latest record of each key. It omits tombstones, because they expire.
func (r Results) applyLatest(records []*kgo.Record) {
	for _, record := range records {
		r.replace(latestRecords, string(record.Key), recordLine(record))
		if record.Value == nil {
			r.remove(latestRecords, string(record.Key))
		}
	}
}

// writeOrders registers a version of the Avro schema, with one more field than before, and writes records with it.
func (s *site) writeOrders(round int) {
	fields := `{"name":"n","type":"long"},{"name":"note","type":"string"}`
	for i := range round {
		fields += fmt.Sprintf(`,{"name":"added%d","type":"long","default":0}`, i)
	}
	id := s.register("orders-value", sr.Schema{Schema: `{"type":"record","name":"order","fields":[` + fields + `]}`})
	var records []*kgo.Record
	for i := range 50 {
		value := binary.BigEndian.AppendUint32([]byte{0}, uint32(id))
		value = binary.AppendVarint(value, int64(round*50+i))
		value = append(binary.AppendVarint(value, 2), 'r', byte('0'+round))
		for range round {
			value = binary.AppendVarint(value, int64(i))
		}
		records = append(records, &kgo.Record{Topic: "orders", Partition: int32(i % 2), Value: value})
	}
	for i, r := range s.produce(s.kafka(), records...) {
		added := ""
		if round > 0 {
			added = fmt.Sprint(i)
		}
		s.want.add(historyRows, fmt.Sprintf("%d,%d,%d,r%d,%s", r.Partition, r.Offset, round*50+i, round, added))
	}
}

// consumeInGroup joins a group as its static member, which outlasts the client. The member must begin at the committed
// offsets, and commits later ones.
func (s *site) consumeInGroup(group string, options ...kgo.Opt) {
	c := s.kafka(append(options, kgo.ConsumerGroup(group), kgo.InstanceID("static"), kgo.ConsumeTopics("events"), kgo.DisableAutoCommit())...)
	defer c.Close()
	firsts := map[int32]*kgo.Record{}
	for len(firsts) < 3 {
		for _, r := range s.poll(c) {
			if firsts[r.Partition] == nil {
				firsts[r.Partition] = r
			}
		}
	}
	for partition, r := range firsts {
		key := fmt.Sprintf("%s events/%d", group, partition)
		if r.Offset != 0 && s.want[groupOffsets][fmt.Sprintf("%s %d %q", key, r.Offset, "metadata")] == 0 {
			s.t.Errorf("%s resumes at offset %d, but the groups have committed %v", key, r.Offset, s.want[groupOffsets])
		}
		r.Offset += 6 + int64(partition)
		s.want.replace(groupOffsets, key, fmt.Sprintf("%d %q", r.Offset+1, "metadata"))
	}
	ctx := kgo.PreCommitFnContext(s.ctx, func(request *kmsg.OffsetCommitRequest) error {
		for i := range request.Topics[0].Partitions {
			request.Topics[0].Partitions[i].Metadata = new("metadata")
		}
		return nil
	})
	s.must(c.CommitRecords(ctx, slices.Collect(maps.Values(firsts))...))
	s.want.replace(groupMembers, group+" static", "[0 1 2]")
}

// shareTasks adds records for the share group, which must then receive exactly those that it has not finished. It
// releases every third of the new ones, so that its position has gaps.
func (s *site) shareTasks(round int) {
	var records []*kgo.Record
	for i := range 10 {
		records = append(records, &kgo.Record{Topic: "tasks", Value: fmt.Append(nil, round, i)})
	}
	s.expect(committedRecords, s.produce(s.kafka(), records...))
	s.expect(unfinishedTasks, records)
	unfinished := s.want[unfinishedTasks]
	awaited := maps.Clone(unfinished)
	c := s.kafka(kgo.ShareGroup("workers"), kgo.ConsumeTopics("tasks"))
	defer c.Close()
	for len(awaited) > 0 {
		for _, r := range s.poll(c) {
			line := recordLine(r)
			old := r.Offset < records[0].Offset
			if unfinished[line] == 0 || old && r.DeliveryCount() < 2 {
				s.t.Fatalf("the share group has received delivery %d of %s, but its unfinished records are %v", r.DeliveryCount(), line, unfinished)
			}
			delete(awaited, line)
			if !old && r.Offset%3 == 1 {
				r.Ack(kgo.AckRelease)
				continue
			}
			r.Ack(kgo.AckAccept)
			delete(unfinished, line)
		}
		s.must(c.FlushAcks(s.ctx))
	}
}

func (s *site) awaitExport() {
	s.t.Helper()
	s.eventually(func() error {
		info, err := s.Client(token.Read).Stream(s.ctx, "orders")
		if err == nil && (info.Export.Lag > 0 || info.Export.Error != "") {
			return fmt.Errorf("the export is at %+v", *info.Export)
		}
		return err
	})
}

// awaitOffloading waits for the index that a server keeps of an offloaded file.
func (s *site) awaitOffloading() {
	s.t.Helper()
	s.eventually(func() error {
		indexes, err := filepath.Glob(s.path("server1/data/*/*.index"))
		if err == nil && len(indexes) == 0 {
			return errors.New("no file has been offloaded")
		}
		return err
	})
}

// awaitCompaction waits until each key occurs once. The records that compaction has removed must not return.
func (s *site) awaitCompaction() {
	s.t.Helper()
	s.eventually(func() error {
		records := s.readStreams(kgo.ReadCommitted(), "latest")
		keys := map[string]bool{}
		for _, r := range records {
			keys[string(r.Key)] = true
		}
		if len(keys) < len(records) {
			return errors.New("the stream latest has not been compacted")
		}
		s.checkCompacted(records)
		delete(s.want, compactedRecords)
		s.expect(compactedRecords, records)
		return nil
	})
}
