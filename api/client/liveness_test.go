package client

import (
	"context"
	"errors"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
)

// pipes is a listener whose connections are in memory.
type pipes struct {
	net.Listener
	accepted chan net.Conn
}

func (p pipes) Accept() (net.Conn, error) {
	if c, ok := <-p.accepted; ok {
		return c, nil
	}
	return nil, net.ErrClosed
}

func (p pipes) Close() error {
	close(p.accepted)
	return nil
}

// probingClient returns a client of hosts that behave as their names say.
func probingClient(t *testing.T, addresses ...string) *Client {
	l := pipes{accepted: make(chan net.Conn)}
	server := http.Server{DisableGeneralOptionsHandler: true, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		probe := r.RequestURI == "*"
		switch r.Host {
		case "slow":
			if !probe {
				time.Sleep(5 * time.Minute)
			}
		case "frozen-in-body":
			if !probe {
				w.(http.Flusher).Flush()
			}
			fallthrough
		case "frozen":
			<-r.Context().Done()
		}
		say(api.Done{})(w, r)
	})}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) })
	c, err := New(Config{Addresses: addresses, SilenceTimeout: 4 * time.Second})
	if err != nil {
		t.Fatal(err)
	}
	transport := c.http.Transport.(*liveness)
	transport.probes.DialContext = func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		l.accepted <- far
		return near, nil
	}
	transport.requests.DialContext = transport.probes.DialContext
	t.Cleanup(func() {
		synctest.Wait()
		c.CloseIdle()
		_ = server.Close()
		serving.Wait()
	})
	return c
}

func TestSilentServer(t *testing.T) {
	for _, c := range []struct {
		first string
		write bool
		takes time.Duration
		want  error
	}{
		{"frozen", false, 6 * time.Second, nil},
		{"frozen", true, 6 * time.Second, errSilent}, // a second attempt could duplicate the records
		{"frozen-in-body", false, 6 * time.Second, errSilent},
		{"slow", true, 5 * time.Minute, nil},
	} {
		synctest.Test(t, func(t *testing.T) {
			client, started := probingClient(t, "http://"+c.first, "http://healthy"), time.Now()
			var err error
			if c.write {
				_, err = client.Produce(t.Context(), "s", streams.Produce{})
			} else {
				_, err = client.StreamStatus(t.Context())
			}
			if !errors.Is(err, c.want) || time.Since(started) != c.takes {
				t.Errorf("%+v: got %v after %s", c, err, time.Since(started))
			}
		})
	}
}
