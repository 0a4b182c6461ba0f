package weirstore

import (
	"bufio"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
)

// OverHTTP returns the handler for a client of the HTTP API.
func OverHTTP(config client.Config) (*Remote, error) {
	if _, err := client.New(config); err != nil { // It rejects addresses to which the token must not be sent.
		return nil, err
	}
	return &Remote{Dial: func(ctx context.Context) (net.Conn, error) { return dialAny(ctx, config) }}, nil
}

// dialAny connects to the first server that accepts the connection.
func dialAny(ctx context.Context, config client.Config) (net.Conn, error) {
	var failure error
	var refusal *api.Error
	for _, address := range config.Addresses {
		socket, err := dialServer(ctx, config, address)
		if err == nil {
			return socket, nil
		}
		if !errors.As(err, &refusal) {
			failure = err
		}
	}
	switch {
	case refusal == nil:
		return nil, fmt.Errorf("%w: %w; weir context list shows the configured addresses", client.ErrUnreachable, failure)
	case refusal.Code == api.CodeTooMany || refusal.Code == api.CodeUnavailable:
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, refusal)
	}
	return nil, refusal
}

func dialServer(ctx context.Context, config client.Config, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	q, err := http.NewRequestWithContext(ctx, http.MethodPost, strings.TrimRight(address, "/")+"/v1/objects", nil)
	if err != nil {
		return nil, err
	}
	q.Header.Set("Connection", "Upgrade")
	q.Header.Set("Upgrade", Protocol)
	if config.Token != "" {
		q.Header.Set("Authorization", "Bearer "+config.Token)
	}
	dial := new(net.Dialer).DialContext
	if q.URL.Scheme == "https" {
		security := cmp.Or(config.TLS.Clone(), &tls.Config{})
		security.NextProtos = []string{"http/1.1"}
		dial = (&tls.Dialer{Config: security}).DialContext
	}
	socket, err := dial(ctx, "tcp", net.JoinHostPort(q.URL.Hostname(), cmp.Or(q.URL.Port(), q.URL.Scheme)))
	if err != nil {
		return nil, err
	}
	keep := context.AfterFunc(ctx, func() { _ = socket.Close() })
	if err := requestUpgrade(socket, q); err != nil || !keep() {
		return nil, cmp.Or(err, ctx.Err()) // The end of ctx closes the socket.
	}
	return socket, nil
}

func requestUpgrade(socket net.Conn, q *http.Request) error {
	if err := q.Write(socket); err != nil {
		return err
	}
	response, err := http.ReadResponse(bufio.NewReader(socket), q) // The server then waits, so nothing else is buffered.
	if err != nil || response.StatusCode == http.StatusSwitchingProtocols {
		return err
	}
	defer response.Body.Close()
	var body api.ErrorBody
	if json.NewDecoder(io.LimitReader(response.Body, 1<<20)).Decode(&body) != nil || body.Error.Code == "" {
		return fmt.Errorf("%s responded with %s", q.URL.Host, response.Status)
	}
	return &body.Error
}
