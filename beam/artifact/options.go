package artifact

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"time"
)

// Options bound what clients may stage.
type Options struct {
	// Size is the most that one artifact may have, in bytes. 2 GiB.
	Size int64
	// Job is the most that the artifacts of one job may have together, in bytes. 8 GiB.
	Job int64
	// All is the most that is kept for all jobs together, in bytes. 64 GiB.
	All int64
	// Number is how many dependencies a job may have. 10,000.
	Number int
	// Streams is how many clients may stage at the same time. 256.
	Streams int
	// Stall is how long a client may send nothing that was asked for. Two minutes, as it
	// may have to resolve a dependency first.
	Stall time.Duration
	// Fetch gets what a URL names, for dependencies that their client names so. Nil refuses
	// them: a URL is fetched from here, where more may be reachable than from the client.
	// HTTP makes one.
	Fetch func(ctx context.Context, url string) (io.ReadCloser, error)
	// FetchTimeout is how long a Fetch and the reading of what it gets may take. 10 minutes.
	FetchTimeout time.Duration
	// Keep has the type URNs of dependencies that go to the workers as they are, if the
	// client has nothing better for them. Others that have no bytes are refused. None.
	Keep []string
}

// EnsureDefaults fills what is zero.
func (o *Options) EnsureDefaults() {
	set(&o.Size, 2<<30)
	set(&o.Job, 8<<30)
	set(&o.All, 64<<30)
	set(&o.Number, 10_000)
	set(&o.Streams, 256)
	set(&o.Stall, 2*time.Minute)
	set(&o.FetchTimeout, 10*time.Minute)
}

func set[T comparable](v *T, value T) {
	var zero T
	if *v == zero {
		*v = value
	}
}

// Validate refuses what can't work.
func (o *Options) Validate() error {
	if o.Size < 0 || o.Job < 0 || o.All < 0 || o.Number < 0 || o.Streams < 0 || o.Stall < 0 || o.FetchTimeout < 0 {
		return errors.New("artifact: a size, count or duration is negative")
	}
	return nil
}

// HTTP makes an Options.Fetch for the http and https URLs that allow says yes to. It is asked
// again for each redirection.
func HTTP(client *http.Client, allow func(*url.URL) bool) func(context.Context, string) (io.ReadCloser, error) {
	check := func(u *url.URL) error {
		if u.Scheme != "http" && u.Scheme != "https" {
			return fmt.Errorf("the scheme %q is neither http nor https", u.Scheme)
		}
		if !allow(u) {
			return fmt.Errorf("the configuration does not allow host %q", u.Host)
		}
		return nil
	}
	own := *client
	own.CheckRedirect = func(r *http.Request, via []*http.Request) error {
		if len(via) >= 10 {
			return errors.New("more than 10 redirects")
		}
		return check(r.URL)
	}
	return func(ctx context.Context, text string) (io.ReadCloser, error) {
		u, err := url.Parse(text)
		if err != nil {
			return nil, err
		}
		if err := check(u); err != nil {
			return nil, err
		}
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, u.String(), nil)
		if err != nil {
			return nil, err
		}
		answer, err := own.Do(r)
		if err != nil {
			return nil, err
		}
		if answer.StatusCode != http.StatusOK {
			answer.Body.Close()
			return nil, fmt.Errorf("the server responded with %s", answer.Status)
		}
		return answer.Body, nil
	}
}
