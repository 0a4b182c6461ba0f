//go:build integration

package differential

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

const timeoutMillis = 600_000

func createTopic(name string, partitions int32, replicas int16, settings ...string) *kmsg.CreateTopicsRequest {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: partitions, ReplicationFactor: replicas}
	for pair := range slices.Chunk(settings, 2) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: pair[0], Value: &pair[1]})
	}
	return &kmsg.CreateTopicsRequest{Version: 4, TimeoutMillis: timeoutMillis, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
}

func setConfig(kind kmsg.ConfigResourceType, resource, name, value string) *kmsg.IncrementalAlterConfigsRequest {
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kind, ResourceName: resource, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: name, Value: &value}}},
	}}
}

func describeConfigs(topic string, names ...string) *kmsg.DescribeConfigsRequest {
	return &kmsg.DescribeConfigsRequest{Version: 1, Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, ConfigNames: names},
	}}
}

// topicSettings has settings whose defaults are Kafka's, each with a valid value.
var topicSettings = [][]string{
	{"cleanup.policy", "compact"}, {"retention.bytes", "1000000"}, {"max.message.bytes", "5000"}, {"delete.retention.ms", "0"},
	{"message.timestamp.type", "LogAppendTime"}, {"compression.type", "zstd"}, {"min.cleanable.dirty.ratio", "0.25"},
	{"unclean.leader.election.enable", "false"}, {"segment.ms", "60000"}, {"message.timestamp.after.max.ms", "1"},
}

// adminScript makes one request wrong in at most one way, because the brokers need not check in the same order.
func adminScript(c *client) func() {
	var names []string
	for _, s := range topicSettings {
		names = append(names, s[0])
	}
	exists := false
	return func() {
		valid := pick(c, topicSettings...)
		invalid := pick(c, []string{valid[0], "nonsense"}, []string{"no.such.setting", "1"})
		setting := valid
		if exists {
			setting = mostly(c, valid, invalid)
		}
		dryRun := mostly(c, false, true)
		switch n := c.IntN(10); {
		case n < 1 || n < 6 && !exists:
			req := createTopic(c.name, pick[int32](c, -1, 1, 2), pick[int16](c, -1, 1), valid...)
			req.ValidateOnly = dryRun
			c.callUpTo(4, req) // Later versions list all settings, whose defaults the manual has.
			exists = exists || !dryRun
		case n < 3:
			other := c.name + "-invalid"
			c.call(pick(c, createTopic("a/b", 1, 1), createTopic(other, 0, 1), createTopic(other, 1, 5), createTopic(other, 1, 1, invalid...)))
		case n < 7:
			req := setConfig(kmsg.ConfigResourceTypeTopic, c.name, setting[0], setting[1])
			req.ValidateOnly = dryRun
			if setting[0] == valid[0] {
				req.Resources[0].Configs[0].Op = mostly(c, kmsg.IncrementalAlterConfigOpSet, kmsg.IncrementalAlterConfigOpDelete)
			}
			c.call(req)
		case n < 8:
			c.call(&kmsg.AlterConfigsRequest{ValidateOnly: dryRun, Resources: []kmsg.AlterConfigsRequestResource{{
				ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: c.name,
				Configs: []kmsg.AlterConfigsRequestResourceConfig{{Name: setting[0], Value: &setting[1]}},
			}}})
		case n < 9:
			c.call(&kmsg.CreatePartitionsRequest{TimeoutMillis: timeoutMillis, ValidateOnly: dryRun,
				Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: c.name, Count: c.Int32N(5)}}})
		default:
			c.call(&kmsg.DeleteTopicsRequest{TimeoutMillis: timeoutMillis, TopicNames: []string{c.name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &c.name}}})
			exists = false
		}
		c.awaitMetadata()
		c.call(&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &c.name}}})
		c.call(describeConfigs(c.name, names...))
	}
}
