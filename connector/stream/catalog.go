package stream

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/api/streams"
	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/table"
)

// registry returns the schema registry of the cluster that has a table's stream.
func (v driver) registry(d *connector.Definition) (r connector.Registry, err error) {
	c, err := v.connection(d)
	if err != nil {
		return r, err
	}
	s, err := c.open()
	if err != nil {
		return r, err
	}
	return s.registry(), nil
}

func (s *session) registry() (r connector.Registry) {
	for _, server := range s.servers {
		urls, transport := server.SchemaRegistry()
		r.URLs = append(r.URLs, urls...)
		r.Transport = transport
	}
	return r
}

// lookupTimeout limits the wait for one server, since the name may just be misspelt.
const lookupTimeout = 3 * time.Second

// lookup returns the options of the table for a stream with a schema. A cluster that cannot be reached has no streams.
func (v driver) lookup(ctx context.Context, name string) (options map[string]string, err error) {
	c, err := v.connection(connector.Define(name, table.Schema{}, nil))
	var s *session
	if err == nil {
		s, err = c.open()
	}
	if err != nil {
		return options, nil //nolint:nilerr // Standalone SQL needs no cluster.
	}
	defer s.Close()
	for i := 0; i < len(s.servers) && !s.reached.Load(); i++ {
		// Any answer will do. Unlike a description, this one does not wait for a broker that is down.
		_ = s.try(ctx, lookupTimeout, func(ctx context.Context, c *client.Client) error {
			_, err := c.StreamLeaders(ctx, name)
			return err
		})
	}
	if !s.reached.Load() {
		return options, nil
	}
	var info streams.Info
	err = s.retry(ctx, nil, requestTimeout, func(ctx context.Context, c *client.Client) (err error) {
		info, err = c.PartialStream(ctx, name)
		return err
	})
	if hasCode(err, api.CodeNotFound, api.CodeInvalid) {
		return options, nil
	} else if err != nil {
		return nil, err
	}
	format, err := s.valueFormat(ctx, name)
	options = map[string]string{"connector": "stream", "stream": name, "format": format, format + ".auto-register": "false", historyOption: "true"}
	if format == "protobuf-confluent" {
		options[format+".message"] = "*"
	}
	if strings.Contains(info.Config["cleanup.policy"], "compact") {
		options["connector"], options["key.format"], options["value.fields-include"] = "upsert-stream", "raw", "EXCEPT_KEY"
		delete(options, historyOption)
	}
	return options, err
}

func (s *session) valueFormat(ctx context.Context, name string) (string, error) {
	at := s.registry()
	registry, err := sr.NewClient(sr.URLs(at.URLs...), sr.HTTPClient(&http.Client{Transport: at.Transport, Timeout: requestTimeout}))
	if err != nil {
		return "", err
	}
	latest, err := registry.SchemaByVersion(ctx, name+"-value", -1)
	if response, ok := errors.AsType[*sr.ResponseError](err); ok && response.StatusCode == http.StatusNotFound {
		return "", fmt.Errorf("the stream has no schema; register one under the subject %q, or declare its columns with "+
			"CREATE TABLE … WITH (connector = 'stream')", name+"-value")
	}
	return strings.ToLower(latest.Type.String()) + "-confluent", err
}

const historyOption = "scan.history"

func (v driver) archive(ctx context.Context, d *connector.Definition) (*connector.Archive, error) {
	o, err := v.parse(d)
	if err != nil || !o.history {
		return nil, err
	}
	s, err := o.source.open()
	if err != nil {
		return nil, err
	}
	defer s.Close()
	var info streams.Info
	err = s.retry(ctx, nil, requestTimeout, func(ctx context.Context, c *client.Client) (err error) {
		info, err = c.Stream(ctx, o.name)
		return err
	})
	a := &connector.Archive{Location: info.Config["iceberg.location"], Source: info.ID, After: func(read table.Version) operator.Source[connector.Message] {
		tail := Source(o.name, messages(o.name, d.Headers), o.source).(*source[connector.Message])
		tail.after = read.After
		tail.afterID = info.ID
		return tail
	}}
	switch from := o.source; {
	case from.StartLatest:
		a.Location = ""
	case info.Export != nil && info.Export.Diverged:
		return nil, wrong(historyOption, "is true, but "+info.Export.Error+"; or set the option to 'false' to read only the log")
	case a.Location != "" && (from.AsOf != Version{} || !from.StartAt.IsZero() || from.StartAgo != 0):
		return nil, wrong(historyOption, "reads the stream's whole history, so it excludes a start time and an earlier version; "+
			"filter by the record's timestamp in WHERE, or set it to 'false' to read only what the log retains")
	}
	return a, err
}

// archiveEnds returns the offsets that follow the archive, which the stream must still have.
func (s *sourceConfig) archiveEnds(info streams.Info) (map[int32]int64, error) {
	ends, err := connector.OffsetsOf(s.after)
	if err != nil || info.ID != s.afterID {
		return nil, flow.CodePositionLost.Wrap(permanent("stream %q does not continue its Iceberg table, because one of them has been "+
			"replaced", s.name),
			freshRemedy)
	}
	for _, r := range info.Ranges {
		if end, ok := ends[r.Partition]; ok && (end < r.Start || end > r.End) {
			return nil, permanent("the history of stream %q was read up to offset %d of partition %d, but the log now has the offsets %d to %d; "+
				"raise its retention above the time that reading the history takes, and start the query again with empty state",
				s.name, end, r.Partition, r.Start, r.End)
		}
	}
	return ends, nil
}
