package agent

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"syscall"
	"time"

	"github.com/weirflow/weir/cluster/certs"
	"github.com/weirflow/weir/web"
	"github.com/weirflow/weir/web/token"
)

// openHTTP opens the listener for the API and the metrics. Only servers and brokers serve the API, so any other agent runs
// without the listener if its address is in use, for example by a server on the same host.
func (a *Agent) openHTTP() error {
	c := &a.o.Config
	if err := web.Exposure(web.Listen{Address: c.Listen.HTTP, TLS: a.id != nil, Tokens: c.TokenFile != ""}); err != nil {
		return fmt.Errorf("listen.http: %w", err)
	}
	l, err := a.o.Host.At(c.Listen.HTTP)
	if errors.Is(err, syscall.EADDRINUSE) && !c.Server.Enabled && c.Listen.Kafka == "" {
		a.log.Warn("this agent serves no metrics: configure a separate HTTP address for /metrics", "key", "listen.http", "err", err)
		return nil
	}
	if err != nil {
		return fmt.Errorf("listen.http: %w", err)
	}
	a.http = l
	if a.audit, err = openAudit(a.dir("audit"), int64(c.Limits.Audit), c.Name); err != nil {
		return errors.Join(err, l.Close())
	}
	a.onClose(a.audit.Close)
	a.closeListener(l)
	scheme := "http://"
	if a.id != nil {
		scheme = "https://"
	}
	a.node.HTTP = scheme + a.advertised(l)
	return nil
}

// openTokens reads the token file of an agent that has an HTTP endpoint, as every server does.
func (a *Agent) openTokens() (err error) {
	if a.http == nil || a.o.Config.TokenFile == "" {
		return nil
	}
	a.tokens, err = token.Open(a.o.Config.TokenFile, nil, func(err error) {
		if err != nil {
			a.log.Error("the token file is invalid, so all requests are rejected", "err", err)
		}
	})
	return err
}

// serveHTTP serves HTTP requests until ctx ends.
func (a *Agent) serveHTTP(ctx context.Context) error {
	c := &a.o.Config
	o := web.Options{TLS: a.serverTLS(certs.Client, certs.Server, certs.Agent), Log: a.log, Audit: a.requestLog(),
		Tokens: a.tokens, Observer: observer{a}, SQL: &a.queries, Answered: a.scrapes.answered,
		MaxArtifact: int64(c.Limits.Artifact), Rate: float64(c.Limits.RequestsPerSecond), Keys: float64(c.Limits.KeysPerSecond), Locations: c.Locations}
	// Without TLS all servers are on this host.
	o.Forward = &http.Transport{TLSClientConfig: a.clientTLS(certs.Server), MaxIdleConnsPerHost: 4, IdleConnTimeout: time.Minute}
	if c.Listen.Kafka != "" {
		o.Broker = a.streams.brokerForHTTP(false)
	}
	if a.raft == nil {
		return web.New(nil, o).Serve(ctx, a.http)
	}
	if a.streams != nil {
		o.Streams = a.streams.forHTTP
	}
	if a.database != nil {
		o.Database = a.database
	}
	o.Storage = a.storage
	o.Backups = a.backups
	o.Endpoints = a.endpoints()
	o.CaughtUp = a.raft.CaughtUp
	return web.New(&backend{a}, o).Serve(ctx, a.http)
}

// requestLog returns a logger that writes to the audit log and to Options.Audit.
func (a *Agent) requestLog() *slog.Logger {
	if a.o.Audit == nil {
		return slog.New(a.audit)
	}
	return slog.New(slog.NewMultiHandler(a.o.Audit.Handler(), a.audit))
}

// logAddresses logs the agent's identity and addresses.
func (a *Agent) logAddresses() {
	attrs := []any{"name", a.node.Name, "id", string(a.node.ID), "rpc", a.node.RPC, "slots", a.node.Slots}
	if a.node.HTTP != "" {
		attrs = append(attrs, "http", a.node.HTTP)
	}
	if a.o.Config.Listen.Kafka != "" {
		attrs = append(attrs, "kafka", a.streams.kafka.Advertise)
	}
	if a.database != nil {
		attrs = append(attrs, "postgres", a.database.clients.Addr().String())
	}
	if a.id == nil {
		attrs = append(attrs, slog.String("tls", "none: only this host can reach it"))
	}
	a.log.Info("weir agent", attrs...)
}
