package kafka

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Driver exposes topics as tables. The options have the same names as in Flink; brokers is an alias of
// properties.bootstrap.servers.
func Driver() connector.Driver {
	return connector.Driver{Name: "kafka", Takes: flow.Appends, Read: readTable, Write: writeTable}
}

// UpsertDriver exposes topics as upsert tables: a topic holds the latest row of each key, and a tombstone for a deleted
// key.
func UpsertDriver() connector.Driver {
	return connector.Driver{Name: "upsert-kafka", Takes: flow.AllChanges, Write: writeTable}
}

// common are the options that reading and writing share.
func common(d *connector.Definition) (brokers []string, topic string, opts []Option, err error) {
	if topic, err = d.Need("topic"); err != nil {
		return nil, "", nil, err
	}
	addresses, err := d.Need("brokers", "properties.bootstrap.servers")
	if err != nil {
		return nil, "", nil, err
	}
	for _, b := range strings.Split(addresses, ",") {
		brokers = append(brokers, strings.TrimSpace(b))
	}
	protocol := strings.ToUpper(d.Option("properties.security.protocol"))
	switch protocol {
	case "", "PLAINTEXT", "SASL_PLAINTEXT":
	case "SSL", "SASL_SSL":
		opts = append(opts, TLS(nil))
	default:
		return nil, "", nil, &connector.OptionError{Option: "properties.security.protocol", Reason: "must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL"}
	}
	login, mechanism := d.Option("properties.sasl.jaas.config"), strings.ToUpper(d.Option("properties.sasl.mechanism"))
	if !strings.HasPrefix(protocol, "SASL_") {
		return brokers, topic, opts, nil
	}
	words := jaas.FindStringSubmatch(login)
	if words == nil {
		return nil, "", nil, &connector.OptionError{Option: "properties.sasl.jaas.config", Reason: `must contain username="…" password="…"`}
	}
	of := map[string]func(user, password string) Option{"": SASLPlain, "PLAIN": SASLPlain, "SCRAM-SHA-256": SASLScram256, "SCRAM-SHA-512": SASLScram512}[mechanism]
	if of == nil {
		return nil, "", nil, &connector.OptionError{Option: "properties.sasl.mechanism", Reason: "must be PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"}
	}
	return brokers, topic, append(opts, of(words[1], words[2])), nil
}

var jaas = regexp.MustCompile(`username="([^"]*)"\s+password="([^"]*)"`)

func readTable(d *connector.Definition) (operator.Source[connector.Message], error) {
	brokers, topics, both, err := common(d)
	if err != nil {
		return nil, err
	}
	var opts []SourceOption
	for _, o := range both {
		opts = append(opts, o)
	}
	group := d.Option("properties.group.id")
	if group != "" {
		opts = append(opts, CommitTo(group))
	}
	at, mode := d.Option("scan.startup.timestamp-millis"), d.Option("scan.startup.mode")
	switch mode {
	case "", "earliest-offset":
	case "latest-offset":
		opts = append(opts, StartLatest())
	case "group-offsets":
		if group == "" {
			return nil, &connector.OptionError{Option: "scan.startup.mode", Reason: "is group-offsets, which requires a consumer group: add 'properties.group.id' = '…'"}
		}
		opts = append(opts, StartCommitted(group))
	case "timestamp":
		milli, err := strconv.ParseInt(at, 10, 64)
		if err != nil {
			return nil, &connector.OptionError{Option: "scan.startup.timestamp-millis", Reason: "must be milliseconds since 1970"}
		}
		opts = append(opts, StartAt(time.UnixMilli(milli)))
	default:
		return nil, &connector.OptionError{Option: "scan.startup.mode", Reason: "must be earliest-offset, latest-offset, group-offsets or timestamp"}
	}
	switch d.Option("scan.bounded.mode") {
	case "", "unbounded":
	case "latest-offset":
		opts = append(opts, EndLatest())
	default:
		return nil, &connector.OptionError{Option: "scan.bounded.mode", Reason: "must be unbounded or latest-offset"}
	}
	d.Option("sink.delivery-guarantee") // is for writing
	return Source(brokers, strings.Split(topics, ";"), func(r Record) (connector.Message, error) {
		if r.Value == nil {
			return connector.Message{}, errTombstone
		}
		return connector.Message{Key: r.Key, Value: r.Value, Time: r.Time, Topic: r.Topic, Partition: r.Partition, Offset: r.Offset}, nil
	}, opts...), nil
}

func writeTable(d *connector.Definition) (operator.Sink[connector.Message], error) {
	brokers, topic, both, err := common(d)
	if err != nil {
		return nil, err
	}
	var opts []SinkOption
	for _, o := range both {
		opts = append(opts, o)
	}
	switch g := d.Option("sink.delivery-guarantee"); g {
	case "", "exactly-once":
	case "at-least-once":
		opts = append(opts, AtLeastOnce())
	default:
		return nil, &connector.OptionError{Option: "sink.delivery-guarantee", Reason: fmt.Sprintf("is %q, but must be exactly-once or at-least-once", g)}
	}
	d.Options("scan.") // are for reading
	d.Option("properties.group.id")
	return Sink(brokers, topic, func(m connector.Message) (Message, error) { return Message{Key: m.Key, Value: m.Value}, nil }, opts...), nil
}
