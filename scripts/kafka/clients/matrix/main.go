// Command matrix copies a topic with sarama or kafka-go, given CLIENT BROKERS INPUT OUTPUT. Like an application under a
// supervisor, it starts again after an error. It is a module of its own, so that Weir does not depend on these clients.
package main

import (
	"context"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
)

func main() {
	run := withSarama
	if os.Args[1] == "kafka-go" {
		run = withKafkaGo
	}
	for {
		fmt.Fprintln(os.Stderr, "starting again:", run(context.Background(), strings.Split(os.Args[2], ","), os.Args[3], os.Args[4]))
		<-time.After(time.Second)
	}
}

// withKafkaGo copies at least once, because the client has no transactions.
func withKafkaGo(ctx context.Context, brokers []string, input, output string) error {
	reader := kafka.NewReader(kafka.ReaderConfig{
		Brokers: brokers, Topic: input, GroupID: output, IsolationLevel: kafka.ReadCommitted, SessionTimeout: 10 * time.Second, MaxWait: time.Second,
	})
	defer reader.Close()
	writer := &kafka.Writer{Addr: kafka.TCP(brokers...), Topic: output, RequiredAcks: kafka.RequireAll, BatchSize: 1}
	defer writer.Close()
	for {
		m, err := reader.FetchMessage(ctx)
		if err != nil {
			return err
		}
		if err := writer.WriteMessages(ctx, kafka.Message{Key: m.Key, Value: m.Value}); err != nil {
			return err
		}
		if err := reader.CommitMessages(ctx, m); err != nil {
			return err
		}
	}
}

// withSarama copies exactly once, for one session of its group.
func withSarama(ctx context.Context, brokers []string, input, output string) error {
	config := sarama.NewConfig()
	config.Version = sarama.V3_6_0_0
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Transaction.ID = output
	config.Consumer.IsolationLevel = sarama.ReadCommitted
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	config.Consumer.Offsets.AutoCommit.Enable = false
	producer, err := sarama.NewSyncProducer(brokers, config)
	if err != nil {
		return err
	}
	defer producer.Close()
	group, err := sarama.NewConsumerGroup(brokers, output, config)
	if err != nil {
		return err
	}
	defer group.Close()
	return group.Consume(ctx, []string{input}, copier{producer, output})
}

type copier struct {
	producer sarama.SyncProducer
	output   string
}

func (copier) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (copier) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (c copier) ConsumeClaim(_ sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		if err := c.copy(m); err != nil {
			fmt.Fprintln(os.Stderr, err)
			return err
		}
	}
	return nil
}

func (c copier) copy(m *sarama.ConsumerMessage) error {
	if err := c.producer.BeginTxn(); err != nil {
		return err
	}
	if _, _, err := c.producer.SendMessage(&sarama.ProducerMessage{Topic: c.output, Key: sarama.ByteEncoder(m.Key), Value: sarama.ByteEncoder(m.Value)}); err != nil {
		return err
	}
	if err := c.producer.AddMessageToTxn(m, c.output, nil); err != nil {
		return err
	}
	return c.producer.CommitTxn()
}
