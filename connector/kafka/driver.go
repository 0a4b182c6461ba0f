package kafka

import (
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Driver exposes topics as tables. The options have the same names as in Flink; brokers is an alias of
// properties.bootstrap.servers.
func Driver() connector.Driver {
	return connector.Driver{Name: "kafka", Takes: flow.Appends, Read: readTable, Write: writeTable, Topic: singleTopic,
		WriteDatabase: writeDatabase}
}

// UpsertDriver exposes topics as upsert tables: a topic holds the latest row of each key, and a tombstone for a deleted
// key.
func UpsertDriver() connector.Driver {
	d := Driver()
	d.Name = "upsert-kafka"
	d.Takes = flow.AllChanges
	d.Upsert = true
	return d
}

func singleTopic(d *connector.Definition) string {
	if topic := d.Option("topic"); !strings.Contains(topic, ";") {
		return topic
	}
	return ""
}

func readTable(d *connector.Definition) (operator.Source[connector.Message], error) {
	o := newTableOptions(d)
	o.readSourceOptions()
	(&tableOptions{OptionReader: d.Reader()}).readSinkOptions() // A table may have them too.
	decode := Decoder[connector.Message](withoutHeaders)
	if d.Headers {
		decode = Messages()
	}
	if o.Err() != nil {
		return nil, o.Err()
	}
	return Source(o.brokers, o.topics, decode, o.source...), nil
}

func writeTable(d *connector.Definition) (operator.Sink[connector.Message], error) {
	o := newTableOptions(d)
	o.readSinkOptions()
	(&tableOptions{OptionReader: d.Reader()}).readSourceOptions() // A table may have them too.
	d.Options("scan.")
	if len(o.topics) != 1 {
		o.Fail("topic", "must name one topic in a table that is written")
	}
	if o.Err() != nil {
		return nil, o.Err()
	}
	return Sink(o.brokers, o.topics[0], ToMessages(func(m connector.Message) (connector.Message, error) { return m, nil }), o.sink...), nil
}

// Messages returns each record as the input of the package format.
func Messages() Decoder[connector.Message] {
	return func(r Record) (connector.Message, error) {
		m, err := withoutHeaders(r)
		for _, h := range r.Headers {
			m.Headers = append(m.Headers, connector.Header(h))
		}
		return m, err
	}
}

func withoutHeaders(r Record) (connector.Message, error) {
	return connector.Message{Key: r.Key, Value: r.Value, Time: r.Time, Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}, nil
}

// ToMessages adapts an encoder of the package format.
func ToMessages[T any](encode func(T) (connector.Message, error)) Encoder[T] {
	return func(v T) (Message, error) {
		from, err := encode(v)
		m := Message{Key: from.Key, Value: from.Value, Time: from.Time}
		for _, h := range from.Headers {
			m.Headers = append(m.Headers, Header(h))
		}
		return m, err
	}
}
