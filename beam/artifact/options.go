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

// Options limit what clients may stage.
type Options struct {
	// Size limits one artifact, in bytes. Default: 2 GiB.
	Size int64
	// Job limits the artifacts of one job, in bytes. Default: 8 GiB.
	Job int64
	// All limits the artifacts of all jobs, in bytes. Default: 64 GiB.
	All int64
	// Number limits the dependencies of a job. Default: 10,000.
	Number int
	// Streams limits the clients that stage concurrently. Default: 256.
	Streams int
	// Stall is how long a client may take to send requested data. Default: two minutes, because it may have to resolve
	// a dependency first.
	Stall time.Duration
	// Fetch downloads a dependency of the URL type. If it is nil, such dependencies are rejected, because this host may
	// reach addresses that the client cannot. [HTTP] returns an implementation.
	Fetch func(ctx context.Context, url string) (io.ReadCloser, error)
	// FetchTimeout limits a Fetch, including reading the body. Default: 10 minutes.
	FetchTimeout time.Duration
	// Keep lists the type URNs of dependencies that are passed to workers unchanged if the client does not resolve
	// them. Other dependencies without content are rejected. Default: none.
	Keep []string
}

// EnsureDefaults sets the defaults of zero fields.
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

// Validate rejects invalid options.
func (o *Options) Validate() error {
	if o.Size < 0 || o.Job < 0 || o.All < 0 || o.Number < 0 || o.Streams < 0 || o.Stall < 0 || o.FetchTimeout < 0 {
		return errors.New("artifact: a size, count or duration is negative")
	}
	return nil
}

// HTTP returns an Options.Fetch for the http and https URLs that allow accepts. Each redirect is checked as well.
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
		response, err := own.Do(r)
		if err != nil {
			return nil, err
		}
		if response.StatusCode != http.StatusOK {
			response.Body.Close()
			return nil, fmt.Errorf("the server responded with %s", response.Status)
		}
		return response.Body, nil
	}
}
