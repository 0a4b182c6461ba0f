package stream

import (
	"cmp"
	"fmt"
	"math"
	"os"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/timetext"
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
	o.name = streamName(d)
	if topic := d.Option("topic"); topic != "" && topic != o.name {
		return o, wrong("topic", "is another name for the option stream; remove one of them")
	}
	c, err := v.connection(d)
	if err != nil {
		return o, err
	}
	history := d.Option(historyOption)
	if o.history = history == "true"; !o.history && history != "" && history != "false" {
		return o, wrong(historyOption, "must be true or false")
	}
	partitions, err := positive(d, "partitions", math.MaxInt32)
	o.source.Connection = c
	o.sink = SinkOptions{c, int32(partitions)}
	return o, cmp.Or(err, parseStart(d, &o.source), parseEnd(d, &o.source))
}

func wrong(option, reason string) error {
	return &connector.OptionError{Option: option, Reason: reason}
}

// positive returns 0 if the option is not set.
func positive(d *connector.Definition, option string, limit int64) (int64, error) {
	text := d.Option(option)
	n, err := strconv.ParseInt(text, 10, 64)
	if text != "" && (err != nil || n < 1 || n > limit) {
		return 0, wrong(option, fmt.Sprintf("is %q, but must be a positive integer", text))
	}
	return n, nil
}

func parseStart(d *connector.Definition, o *SourceOptions) (err error) {
	const modeOption, millisOption, agoOption = "scan.startup.mode", "scan.startup.timestamp-millis", "scan.startup.ago"
	if o.StartAgo, err = d.Duration(agoOption); err != nil {
		return err
	}
	mode, text := d.Option(modeOption), d.Option(millisOption)
	millis, err := strconv.ParseInt(text, 10, 64)
	switch {
	case o.StartAgo != 0 && mode != "":
		return wrong(agoOption, "and 'scan.startup.mode' are mutually exclusive; remove one of them")
	case mode == "timestamp" && err != nil:
		return wrong(millisOption, "must be milliseconds since 1970")
	case mode == "timestamp":
		o.StartAt = time.UnixMilli(millis)
	case text != "":
		return wrong(millisOption, "requires 'scan.startup.mode' = 'timestamp'")
	case mode == "latest-offset":
		o.StartLatest = true
	case mode != "" && mode != "earliest-offset":
		return wrong(modeOption, "must be earliest-offset, latest-offset or timestamp")
	}
	return nil
}

func parseEnd(d *connector.Definition, o *SourceOptions) error {
	const modeOption, orderedOption = "scan.bounded.mode", "scan.bounded.ordered"
	checkpoint, err := positive(d, "checkpoint", math.MaxInt64)
	mode := d.Option(modeOption)
	ordered := d.Option(orderedOption)
	at := d.Option("at")
	o.Bounded = mode == "latest-offset"
	o.Unordered = ordered == "false"
	o.AsOf = Version{Checkpoint: uint64(checkpoint), Job: d.Option("checkpoint.job")}
	t, isTime := timetext.Parse(at)
	switch {
	case err != nil:
		return err
	case mode != "" && mode != "unbounded" && !o.Bounded:
		return wrong(modeOption, "must be unbounded or latest-offset")
	case ordered != "" && ordered != "true" && !o.Unordered:
		return wrong(orderedOption, "must be true or false")
	case at != "" && !isTime:
		return wrong("at", fmt.Sprintf("is %q, but must be a timestamp such as '2026-05-06 07:00:00+02'", at))
	case at != "" && checkpoint != 0:
		return wrong("at", "and checkpoint are mutually exclusive; remove one of them")
	case o.AsOf.Job != "" && checkpoint == 0:
		return wrong("checkpoint.job", "requires the option checkpoint")
	case mode == "unbounded" && (at != "" || checkpoint != 0):
		return wrong(modeOption, "is unbounded, but a version of a stream is bounded; remove this option")
	case isTime:
		o.AsOf.Time = t
	}
	return nil
}
