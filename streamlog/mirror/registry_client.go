package mirror

import (
	"io"
	"net/http"
	"strconv"
	"time"

	"github.com/weirflow/weir/internal/base/retry"
)

// RegistryClient returns an HTTP client for a schema registry. It waits for a registry that limits the rate of requests, for up
// to a minute per request.
func RegistryClient(transport http.RoundTripper) *http.Client {
	return &http.Client{Transport: throttledTransport{transport}, Timeout: time.Minute}
}

// throttledTransport repeats a request that was rejected with status 429, and that has therefore had no effect.
type throttledTransport struct{ http.RoundTripper }

func (t throttledTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	const maxAttempts, maxPause = 10, 5 * time.Second
	backoff := retry.Backoff{Min: 100 * time.Millisecond, Max: maxPause}
	for attempt := 1; ; attempt++ {
		res, err := t.RoundTripper.RoundTrip(req)
		if err != nil || res.StatusCode != http.StatusTooManyRequests || attempt == maxAttempts || req.Body != nil && req.GetBody == nil {
			return res, err
		}
		_, _ = io.CopyN(io.Discard, res.Body, 1<<16) // The connection can be reused only after the body has been read.
		_ = res.Body.Close()
		seconds, _ := strconv.Atoi(res.Header.Get("Retry-After"))
		if retry.Sleep(req.Context(), min(max(backoff.Next(), time.Duration(seconds)*time.Second), maxPause)) != nil {
			return nil, req.Context().Err()
		}
		if req = req.Clone(req.Context()); req.Body != nil {
			if req.Body, err = req.GetBody(); err != nil {
				return nil, err
			}
		}
	}
}
