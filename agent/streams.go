package agent

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"net"

	"github.com/weirflow/weir/agent/config"
	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/streamlog"
	"github.com/weirflow/weir/streamlog/kafka"
)

// streams is the agent's stream storage and its endpoint for Kafka clients.
type streams struct {
	log      *streamlog.Log
	server   *kafka.Server
	listener net.Listener
	address  string // as advertised
}

func (a *Agent) openStreams() (err error) {
	c := &a.o.Config
	if c.Listen.Kafka == "" {
		return nil
	}
	s := new(streams)
	if s.listener, err = a.o.Host.At(c.Listen.Kafka); err != nil {
		return fmt.Errorf("listen.kafka: %w", err)
	}
	a.closes(s.listener)
	if s.address = s.listener.Addr().String(); config.AllAddresses(s.address) {
		s.address = a.advertised(s.listener)
	}
	s.address = cmp.Or(c.Streams.Advertise, s.address)
	if s.log, err = a.openStreamLog(); err != nil {
		return err
	}
	a.onClose(s.log.Close)
	o := kafka.Options{
		Advertise: s.address, TLS: a.serverTLS(certs.Client, certs.Server, certs.Agent), Log: a.log, Audit: a.auditKafka,
		AutoCreate: c.Streams.AutoCreate, Partitions: int32(c.Streams.Partitions), Memory: int64(c.Streams.Buffers),
	}
	if a.tokens != nil {
		o.Authenticate = a.authenticateKafka
	}
	if s.server, err = kafka.NewServer(s.log, o); err != nil {
		return fmt.Errorf("listen.kafka: %w", err)
	}
	a.streams = s
	return a.scrapes.own.Register(streamCollector{s})
}

func (a *Agent) openStreamLog() (*streamlog.Log, error) {
	c := &a.o.Config.Streams
	o := streamlog.Options{
		Dir: a.dir("streams"), Quota: int64(c.Quota), MinFree: int64(c.MinFree), LocalBytes: int64(c.LocalSize), BucketCache: int(c.BucketCache),
		Now: a.o.Host.Wall, Log: a.log,
	}
	if c.Bucket != "" {
		b, err := openStreamBucket(context.Background(), c.Bucket)
		if err != nil {
			return nil, fmt.Errorf("streams.bucket: %w", err)
		}
		a.onClose(b.bucket.Close)
		o.Bucket = b
	}
	return streamlog.Open(o)
}

func (a *Agent) authenticateKafka(text string) (kafka.Principal, bool) {
	entry, ok := a.tokens.Identify(text)
	may := func(action kafka.Action, name string) bool { return entry.May(string(action), name) }
	return kafka.Principal{Name: entry.Name, Role: string(entry.Role), May: may}, ok
}

// auditKafka writes an event to the audit log, with the attributes of an HTTP request.
func (a *Agent) auditKafka(e kafka.AuditEvent) {
	const maxText = 1024
	result := api.ErrorCode("ok")
	switch {
	case e.Denied && e.Who.Name == "":
		result = api.CodeUnauthenticated
	case e.Denied:
		result = api.CodeForbidden
	case e.Err != nil:
		result = "failed"
	}
	attrs := []slog.Attr{
		slog.String("what", "kafka"+e.Request), slog.String("about", api.Shorten(e.Subject, maxText)), slog.String("who", e.Who.Name),
		slog.String("role", e.Who.Role), slog.String("from", e.From), slog.String("result", string(result)), slog.String("detail", e.Detail),
	}
	if e.Err != nil {
		attrs = append(attrs, slog.String("error", api.Shorten(e.Err.Error(), maxText)))
	}
	a.requestLog().LogAttrs(context.Background(), slog.LevelInfo, "audit", attrs...)
}
