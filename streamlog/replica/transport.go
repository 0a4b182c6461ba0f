package replica

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/weirflow/weir/streamlog/journal"
)

// A request is an HTTP POST. Its fields and those of its reply are JSON in a header, and their data is the body.
const (
	messageHeader = "Weir-Replica"
	messagePath   = "/v1/replica"
	// maxMessage exceeds the largest entry, which is the snapshot of a log at all its limits. It is also the memory for
	// the requests that a disk is executing.
	maxMessage = 256 << 20
)

var errorStatuses = map[int]error{http.StatusConflict: journal.ErrFenced, http.StatusGone: errAbsent}

var buffers = sync.Pool{New: func() any { return new([]byte) }}

// Serve executes the requests of leaders until ctx ends. The listener must authenticate them.
func (d *Disk) Serve(ctx context.Context, l net.Listener, log *slog.Logger) error {
	server := &http.Server{
		Handler: handler{d, semaphore.NewWeighted(maxMessage)}, ErrorLog: slog.NewLogLogger(log.Handler(), slog.LevelDebug),
		ReadTimeout: slowTimeout, WriteTimeout: 2 * slowTimeout, IdleTimeout: 10 * time.Minute, MaxHeaderBytes: 4 << 10,
	}
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(l); ctx.Err() == nil {
		return fmt.Errorf("serving stream replicas: %w", err)
	}
	return nil
}

type handler struct {
	disk   *Disk
	memory *semaphore.Weighted
}

func (h handler) ServeHTTP(w http.ResponseWriter, in *http.Request) {
	r := new(request)
	if json.Unmarshal([]byte(in.Header.Get(messageHeader)), r) != nil || in.URL.Path != messagePath || in.ContentLength < 0 || in.ContentLength > maxMessage {
		http.Error(w, "this port serves only the replication of Weir's streams", http.StatusBadRequest)
		return
	}
	size := min(max(in.ContentLength, r.End-r.Position), maxMessage)
	if err := h.memory.Acquire(in.Context(), size); err != nil {
		http.Error(w, err.Error(), http.StatusServiceUnavailable)
		return
	}
	defer h.memory.Release(size)
	buffer := buffers.Get().(*[]byte)
	defer buffers.Put(buffer)
	*buffer = resize(*buffer, size)
	r.data, r.into = (*buffer)[:in.ContentLength], *buffer
	var out reply
	if _, out.err = io.ReadFull(in.Body, r.data); out.err == nil {
		out = h.disk.handle(r)
	}
	if out.err != nil {
		code := http.StatusInternalServerError
		for status, err := range errorStatuses {
			if errors.Is(out.err, err) {
				code = status
			}
		}
		http.Error(w, out.err.Error(), code)
		return
	}
	fields, _ := json.Marshal(out) // it has only strings and numbers
	w.Header().Set(messageHeader, string(fields))
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.Itoa(len(out.data)))
	_, _ = w.Write(out.data) // the leader notices a failure
}

func newTransport(dial func(context.Context, string) (net.Conn, error)) *http.Transport {
	return &http.Transport{
		DialContext: func(ctx context.Context, _, address string) (net.Conn, error) {
			ctx, cancel := context.WithTimeout(ctx, quickTimeout)
			defer cancel()
			return dial(ctx, address)
		},
		MaxIdleConnsPerHost: 16, IdleConnTimeout: 5 * time.Minute, DisableCompression: true, WriteBufferSize: 64 << 10,
	}
}

// post executes a request on the disk of another node.
func post(ctx context.Context, t http.RoundTripper, address string, r *request, out *reply) error {
	ctx, cancel := context.WithTimeout(ctx, r.Op.timeout())
	defer cancel()
	message, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+messagePath, bytes.NewReader(r.data))
	if err != nil {
		return err
	}
	fields, _ := json.Marshal(r) // it has only strings and numbers
	message.Header.Set(messageHeader, string(fields))
	response, err := t.RoundTrip(message)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK || response.ContentLength < 0 || response.ContentLength > maxMessage {
		text, _ := io.ReadAll(io.LimitReader(response.Body, 1024)) // the status is enough
		return cmp.Or(errorStatuses[response.StatusCode], errors.New(cmp.Or(strings.TrimSpace(string(text)), response.Status)))
	}
	out.data = resize(r.into, response.ContentLength)
	if _, err := io.ReadFull(response.Body, out.data); err != nil {
		return err
	}
	return json.Unmarshal([]byte(response.Header.Get(messageHeader)), out)
}
