package traces

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"log/slog"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/weirflow/weir/obs/mask"
)

// Options configure a Tracer.
type Options struct {
	// Endpoint is the collector's URL for OTLP over HTTP, such as http://127.0.0.1:4318. If it is empty,
	// OTEL_EXPORTER_OTLP_TRACES_ENDPOINT or OTEL_EXPORTER_OTLP_ENDPOINT is used. If neither is set, tracing is
	// disabled.
	Endpoint string
	// Service is the service name of the spans, unless OTEL_SERVICE_NAME is set.
	Service string
	// Instance distinguishes the processes of one service.
	Instance string
	// Lookup is os.LookupEnv.
	Lookup func(string) (string, bool)
	// Secrets are masked in the failure messages that spans carry.
	Secrets *mask.Set
	Log     *slog.Logger // default: nothing is logged

	testing struct {
		exporter sdktrace.SpanExporter
	}
}

// CheckEndpoint returns an error if endpoint is neither empty nor a valid collector URL.
func CheckEndpoint(endpoint string) error {
	if endpoint == "" {
		return nil
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil {
		return fmt.Errorf("%q is not a valid collector URL: use http:// or https://, a host and an optional path; put credentials in OTEL_EXPORTER_OTLP_HEADERS", endpoint)
	}
	return nil
}

// Tracer sends spans to a collector.
type Tracer struct {
	provider *sdktrace.TracerProvider
	tracer   trace.Tracer
	secrets  *mask.Set
}

// Open returns a Tracer, or nil if no collector is configured. It starts a goroutine, which Close stops. It does not
// check that the collector is reachable.
func Open(ctx context.Context, o Options) (*Tracer, error) {
	exporter := o.testing.exporter
	if o.Endpoint == "" {
		wanted, err := o.wanted()
		if err != nil && o.Log != nil {
			o.Log.Warn("tracing is disabled", "err", err)
		}
		if !wanted && exporter == nil {
			return nil, nil
		}
	}
	if exporter == nil {
		if err := CheckEndpoint(o.Endpoint); err != nil {
			return nil, err
		}
		var set []otlptracehttp.Option
		if o.Endpoint != "" {
			at := strings.TrimSuffix(o.Endpoint, "/")
			if u, err := url.Parse(at); err == nil && u.Path == "" {
				at += "/v1/traces"
			}
			set = append(set, otlptracehttp.WithEndpointURL(at))
		}
		var err error
		if exporter, err = otlptracehttp.New(ctx, set...); err != nil {
			return nil, fmt.Errorf("creating the trace exporter: %w", err)
		}
	}
	// What the environment says goes before what is given here.
	about, err := resource.New(ctx, resource.WithAttributes(attribute.String("service.name", cmp.Or(o.Service, "weir")),
		attribute.String("service.instance.id", o.Instance)), resource.WithFromEnv())
	if err != nil && !errors.Is(err, resource.ErrPartialResource) {
		return nil, errors.Join(fmt.Errorf("creating the trace resource: %w", err), exporter.Shutdown(ctx))
	}
	if log := o.Log; log != nil {
		otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("traces could not be exported", "err", err) }))
	}
	p := sdktrace.NewTracerProvider(sdktrace.WithBatcher(exporter), sdktrace.WithResource(about), sdktrace.WithIDGenerator(ids{}))
	return &Tracer{provider: p, secrets: o.Secrets, tracer: p.Tracer("github.com/weirflow/weir")}, nil
}

// wanted reports whether the environment names a collector for traces that are sent from here. The error says why one that is
// named gets none (OpenTelemetry's specification, configuration/sdk-environment-variables.md and protocol/exporter.md).
func (o *Options) wanted() (bool, error) {
	value := func(names ...string) string {
		for _, name := range names {
			if o.Lookup == nil {
				break
			}
			if v, ok := o.Lookup(name); ok && v != "" {
				return v
			}
		}
		return ""
	}
	exporter := cmp.Or(value("OTEL_TRACES_EXPORTER"), "otlp")
	protocol := value("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL", "OTEL_EXPORTER_OTLP_PROTOCOL")
	switch {
	case value("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT", "OTEL_EXPORTER_OTLP_ENDPOINT") == "", strings.EqualFold(value("OTEL_SDK_DISABLED"), "true"), exporter == "none":
		return false, nil
	case !slices.Contains(strings.Split(exporter, ","), "otlp"):
		return false, fmt.Errorf("OTEL_TRACES_EXPORTER is %q, but only otlp is supported", exporter)
	case protocol == "grpc":
		return false, errors.New("OTEL_EXPORTER_OTLP_PROTOCOL is grpc, but traces are sent over HTTP: set it to http/protobuf, and set the endpoint to the collector's HTTP port, which is 4318 by default")
	}
	return true, nil
}

// closeWithin is how long Close waits for a collector.
const closeWithin = 2 * time.Second

// Close exports the remaining spans and stops the goroutine that Open started.
func (t *Tracer) Close() error {
	if t == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), closeWithin)
	defer cancel()
	if err := t.provider.Shutdown(ctx); err != nil {
		return fmt.Errorf("sending the last traces: %w", err)
	}
	return nil
}

// Version identifies a job version, and thereby its trace in all processes.
type Version struct {
	Job       string
	Number    uint64
	Submitted int64 // microseconds since 1970
}

// span is the first span of the version's trace.
func (v Version) span() trace.SpanContext {
	sum := sha256.Sum256(fmt.Appendf(nil, "weir %q %d %d", v.Job, v.Number, v.Submitted))
	return trace.NewSpanContext(trace.SpanContextConfig{TraceID: trace.TraceID(sum[:16]), SpanID: trace.SpanID(sum[16:24]),
		TraceFlags: trace.FlagsSampled, Remote: true})
}

// Asked records a span, from began until now, for a request that created a job version: submit or restart.
func (t *Tracer) Asked(what string, v Version, began time.Time, by string, parallelism int) {
	if t != nil {
		t.asked(context.WithValue(context.Background(), idKey{}, v.span()), what, v, began, by, parallelism, trace.WithNewRoot())
	}
}

// Rescaled records a span for a request to change the parallelism of a job version.
func (t *Tracer) Rescaled(v Version, began time.Time, by string, parallelism int) {
	if t != nil {
		t.asked(trace.ContextWithRemoteSpanContext(context.Background(), v.span()), "rescale", v, began, by, parallelism)
	}
}

func (t *Tracer) asked(ctx context.Context, what string, v Version, began time.Time, by string, parallelism int, more ...trace.SpanStartOption) {
	_, s := t.tracer.Start(ctx, what, append(more, trace.WithTimestamp(began), trace.WithSpanKind(trace.SpanKindServer),
		trace.WithAttributes(job(v.Job), attribute.Int64("weir.version", int64(v.Number)), attribute.String("weir.by", by),
			attribute.Int("weir.parallelism", parallelism)))...)
	s.End()
}

func job(name string) attribute.KeyValue { return attribute.String("weir.job", name) }

// ids are random, but where a context holds others.
type ids struct{}

type idKey struct{}

// NewIDs are those of a trace and of its first span.
func (ids) NewIDs(ctx context.Context) (trace.TraceID, trace.SpanID) {
	if s, ok := ctx.Value(idKey{}).(trace.SpanContext); ok {
		return s.TraceID(), s.SpanID()
	}
	var t trace.TraceID
	_, _ = rand.Read(t[:]) // it does not fail
	return t, ids{}.NewSpanID(ctx, t)
}

// NewSpanID is that of another span.
func (ids) NewSpanID(context.Context, trace.TraceID) (s trace.SpanID) {
	_, _ = rand.Read(s[:]) // as above
	return s
}
