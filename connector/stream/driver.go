package stream

import (
	"cmp"
	"math"
	"os"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
)

// Driver exposes streams as append-only tables. defaults returns the connection of a table without the option address.
// If it is nil, that is the zero [Connection].
func Driver(defaults func() (Connection, error)) connector.Driver {
	d := driver{defaults}
	return connector.Driver{Name: "stream", Takes: flow.Appends, Read: d.read, Write: d.write, Topic: streamName,
		Registry: d.registry, Lookup: d.lookup, Archive: d.archive, WriteDatabase: d.writeDatabase}
}

// UpsertDriver exposes streams as upsert tables: a stream has a record for each new row of a key, and a tombstone for a
// deleted key.
func UpsertDriver(defaults func() (Connection, error)) connector.Driver {
	d := Driver(defaults)
	d.Name = "upsert-stream"
	d.Takes = flow.AllChanges
	d.Upsert = true
	d.Lookup = nil
	return d
}

func streamName(d *connector.Definition) string { return cmp.Or(d.Option("stream", "topic"), d.Name) }

// Messages returns each record of the stream with a name as the input of the package format.
func Messages(name string) Decoder[connector.Message] { return messages(name, true) }

func messages(name string, headers bool) Decoder[connector.Message] {
	return func(r Record) (connector.Message, error) {
		m := connector.Message{Key: r.Key, Value: r.Value, Time: r.Time, Topic: name, Partition: r.Partition, Offset: r.Offset}
		if headers {
			for key, value := range r.Headers.All {
				m.Headers = append(m.Headers, connector.Header{Key: string(key), Value: value})
			}
		}
		return m, nil
	}
}

// ToMessages adapts an encoder of the package format.
func ToMessages[T any](encode func(T) (connector.Message, error)) Encoder[T] {
	return func(v T) (Message, error) {
		from, err := encode(v)
		m := Message{Key: from.Key, Value: from.Value, Time: from.Time}
		for _, h := range from.Headers {
			m.Headers = m.Headers.With(h.Key, h.Value)
		}
		return m, err
	}
}

type driver struct{ defaults func() (Connection, error) }

// tableOptions has the options for both directions, so that a misspelt one is rejected in either.
type tableOptions struct {
	name    string
	source  SourceOptions
	sink    SinkOptions
	history bool
}

func (v driver) read(d *connector.Definition) (operator.Source[connector.Message], error) {
	o, err := v.parse(d)
	return Source(o.name, messages(o.name, d.Headers), o.source), err
}

func (v driver) write(d *connector.Definition) (operator.Sink[connector.Message], error) {
	o, err := v.parse(d)
	return Sink(o.name, ToMessages(func(m connector.Message) (connector.Message, error) { return m, nil }), o.sink), err
}

func (v driver) connection(d *connector.Definition) (c Connection, err error) {
	if c.Address = d.Option("address"); c.Address == "" && v.defaults != nil {
		if c, err = v.defaults(); err != nil {
			return c, err
		}
	}
	c.Credentials = override(c.Credentials, cmp.Or(d.Option("credentials"), os.Getenv(CredentialsEnv)))
	return c, nil
}

func (v driver) parse(d *connector.Definition) (o tableOptions, err error) {
	r := d.Reader()
	o.name = streamName(d)
	if topic := d.Option("topic"); topic != "" && topic != o.name {
		r.Fail("topic", "is another name for the option stream; remove one of them")
	}
	o.source.Connection, err = v.connection(d)
	r.Check(err)
	o.history = r.Bool(historyOption, false)
	r.Bool(CopyRowsOption, false) // Only a database uses it.
	o.sink = SinkOptions{o.source.Connection, int32(r.Int("partitions", 0, 1, math.MaxInt32))}
	parseStart(r, &o.source)
	parseEnd(r, &o.source)
	return o, r.Err()
}

func wrong(option, reason string) error {
	return &connector.OptionError{Option: option, Reason: reason}
}

func parseStart(r *connector.OptionReader, o *SourceOptions) {
	const modeOption, millisOption, agoOption = "scan.startup.mode", "scan.startup.timestamp-millis", "scan.startup.ago"
	mode := r.OneOf(modeOption, "earliest-offset", "latest-offset", "timestamp")
	o.StartAgo = r.Duration(agoOption)
	o.StartLatest = mode == "latest-offset"
	switch {
	case o.StartAgo != 0 && mode != "":
		r.Fail(agoOption, "and 'scan.startup.mode' are mutually exclusive; remove one of them")
	case mode == "timestamp":
		r.Need(millisOption)
		o.StartAt = time.UnixMilli(r.Int(millisOption, 0, math.MinInt64, math.MaxInt64))
		r.Advise(millisOption, "it counts milliseconds since 1970")
	case r.Option(millisOption) != "":
		r.Fail(millisOption, "requires 'scan.startup.mode' = 'timestamp'")
	}
}

func parseEnd(r *connector.OptionReader, o *SourceOptions) {
	const modeOption = "scan.bounded.mode"
	mode := r.OneOf(modeOption, "unbounded", "latest-offset")
	o.Bounded = mode == "latest-offset"
	o.Unordered = !r.Bool("scan.bounded.ordered", true)
	o.AsOf = Version{Checkpoint: uint64(r.Int("checkpoint", 0, 1, math.MaxInt64)), Job: r.Option("checkpoint.job"), Time: r.Time("at")}
	switch at := r.Option("at"); {
	case at != "" && o.AsOf.Checkpoint != 0:
		r.Fail("at", "and checkpoint are mutually exclusive; remove one of them")
	case o.AsOf.Job != "" && o.AsOf.Checkpoint == 0:
		r.Fail("checkpoint.job", "requires the option checkpoint")
	case mode == "unbounded" && (at != "" || o.AsOf.Checkpoint != 0):
		r.Fail(modeOption, "is unbounded, but a version of a stream is bounded; remove this option")
	}
}
