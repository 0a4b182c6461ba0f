//go:build linux

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/weirflow/weir/bench/peers/server"
	"github.com/weirflow/weir/internal/test/kit/leaders"
)

const kafkaProperties = `node.id=%d
process.roles=%s
listeners=%s
controller.quorum.voters=0@%s
controller.listener.names=CONTROLLER
log.dirs=%s
min.insync.replicas=2
auto.create.topics.enable=false
log.cleaner.dedupe.buffer.size=4194304
`

// withKafka calls f with Kafka brokers whose ids count from 0. The first is also the controller.
func (s *series) withKafka(ctx context.Context, size int, f func(*brokers) error) error {
	s.Versions = map[string]string{"Kafka": server.KafkaVersion}
	return withHosts("wsk", size, func(b *brokers) error {
		fetch := exec.CommandContext(ctx, "scripts/kafka/broker", "classpath", b.dir)
		fetch.Stderr = os.Stderr
		classpath, err := fetch.Output()
		for id := 0; id < size && err == nil; id++ {
			err = b.startKafka(ctx, id, strings.TrimSpace(string(classpath)))
		}
		if err != nil {
			return err
		}
		b.options = []kgo.Opt{kgo.SeedBrokers(b.kafkaAddress(0))}
		if b.control, err = b.client(); err != nil {
			return err
		}
		if err := await(ctx, func() error {
			p, err := leaders.Find(ctx, b.control)
			if err == nil && len(p.Brokers) < size {
				return fmt.Errorf("only the brokers %v have started", p.Brokers)
			}
			return err
		}); err != nil {
			return err
		}
		return f(b)
	})
}

func (b *brokers) kafkaAddress(id int) string { return b.hosts.Addr(id+1) + ":9092" }

func (b *brokers) kafkaDir(id int) string { return filepath.Join(b.dir, fmt.Sprint("kafka", id)) }

func (b *brokers) startKafka(ctx context.Context, id int, classpath string) error {
	controller := b.hosts.Addr(1) + ":9093"
	roles := "broker"
	listeners := "PLAINTEXT://" + b.kafkaAddress(id)
	if id == 0 {
		roles += ",controller"
		listeners += ",CONTROLLER://" + controller
	}
	properties := b.kafkaDir(id) + ".properties"
	if err := os.WriteFile(properties, fmt.Appendf(nil, kafkaProperties, id, roles, listeners, controller, b.kafkaDir(id)), 0o600); err != nil {
		return err
	}
	// The links are the limit, and the optimising compilers of several JVMs would compete with the brokers for the cores.
	java := func(args ...string) *exec.Cmd {
		words := slices.Concat(b.hosts.Wrap(id+1), []string{"java", "-Xmx1g", "-XX:+UseSerialGC", "-XX:TieredStopAtLevel=1",
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-Dorg.slf4j.simpleLogger.log.state.change.logger=off", "-cp", classpath}, args)
		return exec.CommandContext(ctx, words[0], words[1:]...)
	}
	if out, err := java("kafka.tools.StorageTool", "format", "-c", properties, "--cluster-id=c2NhbGluZy1zY2FsaW5nLQ").CombinedOutput(); err != nil {
		return fmt.Errorf("formatting the directory of broker %d: %w\n%s", id, err, out)
	}
	broker := java("kafka.Kafka", properties)
	broker.Stderr = os.Stderr
	if err := broker.Start(); err != nil {
		return err
	}
	b.pids = append(b.pids, broker.Process.Pid)
	b.cleanups = append(b.cleanups, func() error {
		err := broker.Process.Kill()
		_ = broker.Wait() // It reports the signal.
		return err
	})
	return nil
}

// replicasOnThree returns the replicas of a partition on the first three brokers, beginning with its leader.
func replicasOnThree(p int32) []int32 { return []int32{p % 3, (p + 1) % 3, (p + 2) % 3} }

func (b *brokers) createInKafka(ctx context.Context, topic string) error {
	t := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(partitions) {
		t.ReplicaAssignment = append(t.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: replicasOnThree(p)})
	}
	request := kmsg.CreateTopicsRequest{TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{t}}
	response, err := request.RequestWith(ctx, b.control)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

func (s *series) kafkaLinks(ctx context.Context) error {
	return s.withKafka(ctx, 3, func(b *brokers) error {
		_, err := s.saturate(ctx, b)
		return err
	})
}

// kafkaJoin extends a new topic to a fourth broker in each round. The start of that broker is not measured.
func (s *series) kafkaJoin(ctx context.Context) error {
	return s.withKafka(ctx, 4, func(b *brokers) error {
		return s.repeat(func(round int) error {
			topic := fmt.Sprintf("join%03d", round)
			return s.grow(ctx, b, topic, newcomer{b.kafkaAddress(3), b.kafkaDir(3), func() error { return b.reassignToFourth(ctx, topic) }})
		})
	})
}

// reassignToFourth gives the fourth broker a quarter of the replicas and of the leaders, with the fewest possible copies.
func (b *brokers) reassignToFourth(ctx context.Context, topic string) error {
	var plan kadm.AlterPartitionAssignmentsReq
	var moved kadm.TopicsSet
	for p := range int32(partitions * 3 / 4) {
		replicas := replicasOnThree(p)
		replicas[p/(partitions/4)] = 3
		plan.Assign(topic, p, replicas)
		moved.Add(topic, p)
	}
	admin := kadm.NewClient(b.control)
	started, err := admin.AlterPartitionAssignments(ctx, plan)
	if err := cmp.Or(err, started.Error()); err != nil {
		return err
	}
	return await(ctx, func() error {
		left, err := admin.ListPartitionReassignments(ctx, moved)
		if err == nil && len(left[topic]) > 0 {
			return errors.New("the reassignment has not finished")
		}
		return err
	})
}
