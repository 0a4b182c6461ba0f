package upgrade

import (
	"context"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"
)

func recordLine(r *kgo.Record) string {
	quote := func(data []byte) string {
		if data == nil {
			return "null"
		}
		if len(data) > 100 {
			return fmt.Sprintf("%x", sha256.Sum256(data))
		}
		return fmt.Sprintf("%q", data)
	}
	line := fmt.Sprintf("%s/%d@%d %d %s %s", r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli(), quote(r.Key), quote(r.Value))
	for _, h := range r.Headers {
		line += " " + h.Key + "=" + quote(h.Value)
	}
	return line
}

func schemaLine(s sr.SubjectSchema) string {
	return fmt.Sprintf("%s version %d, id %d: %s %q", s.Subject, s.Version, s.ID, s.Type, s.Schema.Schema)
}

// poll waits for the next records of a consumer.
func (s *site) poll(c *kgo.Client) []*kgo.Record {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	fetches := c.PollFetches(ctx)
	s.must(fetches.Err())
	return fetches.Records()
}

// readStreams returns all records of some streams, which must have no open transaction.
func (s *site) readStreams(isolation kgo.IsolationLevel, names ...string) (records []*kgo.Record) {
	s.t.Helper()
	c := s.kafka(kgo.ConsumeTopics(names...), kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords())
	defer c.Close()
	ends, err := kadm.NewClient(c).ListEndOffsets(s.ctx, names...)
	s.must(err)
	s.must(ends.Error())
	unread := 0
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 {
			unread++
		}
	})
	for unread > 0 {
		for _, r := range s.poll(c) {
			if r.Offset == ends[r.Topic][r.Partition].Offset-1 {
				unread--
			}
			if !r.Attrs.IsControl() {
				records = append(records, r)
			}
		}
	}
	return records
}

// checkStreams compares everything that the streams store with what was written. The positions of the share group and of
// the idempotent producer show only in their next use.
func (s *site) checkStreams() {
	s.t.Helper()
	got := Results{}
	s.readRecords(got, "events", "payments", "retries", "tasks")
	s.readTopics(got)
	s.readGroups(got)
	s.readSchemas(got)
	s.readQuotas(got)
	s.must(s.compare(got, committedRecords, abortedRecords, topics, groupOffsets, groupMembers, groupSettings, schemas, quotas))
	s.checkCompacted(s.readStreams(kgo.ReadCommitted(), "latest"))
	s.checkHistory("")
}

// readRecords counts a record as aborted if only a consumer with read_uncommitted receives it.
func (s *site) readRecords(got Results, names ...string) {
	for _, r := range s.readStreams(kgo.ReadCommitted(), names...) {
		got.add(committedRecords, recordLine(r))
	}
	for _, r := range s.readStreams(kgo.ReadUncommitted(), names...) {
		if got[committedRecords][recordLine(r)] == 0 {
			got.add(abortedRecords, recordLine(r))
		}
	}
}

func (s *site) readTopics(got Results) {
	admin := s.admin()
	all, err := admin.ListTopics(s.ctx)
	s.must(err)
	for name, t := range all {
		got.add(topics, fmt.Sprintf("%s id %s, %d partitions", name, t.ID, len(t.Partitions)))
	}
	configs, err := admin.DescribeTopicConfigs(s.ctx, all.Names()...)
	s.must(err)
	for _, t := range configs {
		s.must(t.Err)
		for _, c := range t.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				got.add(topics, t.Name+" "+c.Key+" "+c.MaybeValue())
			}
		}
	}
}

func (s *site) readOffsets(got Results, groups ...string) {
	for _, group := range groups {
		offsets, err := s.admin().FetchOffsets(s.ctx, group)
		s.must(err)
		s.must(offsets.Error())
		offsets.Each(func(o kadm.OffsetResponse) {
			got.add(groupOffsets, fmt.Sprintf("%s %s/%d %d %q", group, o.Topic, o.Partition, o.At, o.Metadata))
		})
	}
}

func (s *site) readGroups(got Results) {
	s.readOffsets(got, "classic", "consumer", "billing")
	admin := s.admin()
	classic, err := admin.DescribeGroups(s.ctx, "classic")
	s.must(err)
	for _, m := range classic["classic"].Members {
		if assigned, ok := m.Assigned.AsConsumer(); ok && len(assigned.Topics) == 1 {
			got.add(groupMembers, fmt.Sprint("classic ", *m.InstanceID, " ", slices.Sorted(slices.Values(assigned.Topics[0].Partitions))))
		}
	}
	consumer, err := admin.DescribeConsumerGroups(s.ctx, "consumer")
	s.must(err)
	for _, m := range consumer["consumer"].Members {
		for _, t := range m.TargetAssignment.Sorted() {
			got.add(groupMembers, fmt.Sprint("consumer ", *m.InstanceID, " ", t.Partitions))
		}
	}

	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "consumer"},
		{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers"},
	}}
	response, err := request.RequestWith(s.ctx, s.kafka())
	s.must(err)
	for _, group := range response.Resources {
		s.must(kerr.ErrorForCode(group.ErrorCode))
		for _, c := range group.Configs {
			if c.Source != kmsg.ConfigSourceDefaultConfig {
				got.add(groupSettings, group.ResourceName+" "+c.Name+" "+*c.Value)
			}
		}
	}
}

func (s *site) readSchemas(got Results) {
	registry := s.registry()
	subjects, err := registry.Subjects(s.ctx)
	s.must(err)
	for _, subject := range subjects {
		versions, err := registry.Schemas(s.ctx, subject)
		s.must(err)
		for _, v := range versions {
			got.add(schemas, schemaLine(v))
		}
	}
	compatibility := registry.Compatibility(s.ctx, "json-value")[0]
	s.must(compatibility.Err)
	got.add(schemas, fmt.Sprint("json-value ", compatibility.Level))
}

func (s *site) readQuotas(got Results) {
	all, err := s.admin().DescribeClientQuotas(s.ctx, false, nil)
	s.must(err)
	for _, q := range all {
		for _, v := range q.Values {
			got.add(quotas, fmt.Sprint(q.Entity[0].Type, " ", *q.Entity[0].Name, " ", v.Key, " ", v.Value))
		}
	}
}

// checkCompacted accepts the records of the stream latest at any stage of compaction.
func (s *site) checkCompacted(records []*kgo.Record) {
	s.t.Helper()
	for _, r := range records {
		if s.want[compactedRecords][recordLine(r)] == 0 {
			s.t.Errorf("the record %s was never written, or has returned after compaction", recordLine(r))
		}
	}
	got := Results{}
	got.applyLatest(records)
	s.must(s.compare(got, latestRecords))
}

// checkHistory queries the table orders. Without a definition, that is the stream with its Iceberg table, which alone
// has the first round.
func (s *site) checkHistory(definition string) {
	s.t.Helper()
	out := s.cli("sql", "-o", "csv", "-e", "SET 'execution.runtime-mode' = 'batch';"+definition+
		"SELECT _partition, _offset, n, note, added0 FROM orders")
	got := Results{}
	for _, row := range strings.Fields(out)[1:] {
		got.add(historyRows, row)
	}
	s.must(s.compare(got, historyRows))
}
