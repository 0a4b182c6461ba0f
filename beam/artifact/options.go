package artifact

import (
	"cmp"
	"errors"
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
}

// EnsureDefaults sets the defaults of zero fields.
func (o *Options) EnsureDefaults() {
	o.Size = cmp.Or(o.Size, 2<<30)
	o.Job = cmp.Or(o.Job, 8<<30)
	o.All = cmp.Or(o.All, 64<<30)
	o.Number = cmp.Or(o.Number, 10_000)
	o.Streams = cmp.Or(o.Streams, 256)
	o.Stall = cmp.Or(o.Stall, 2*time.Minute)
}

// Validate rejects invalid options.
func (o *Options) Validate() error {
	if o.Size < 0 || o.Job < 0 || o.All < 0 || o.Number < 0 || o.Streams < 0 || o.Stall < 0 {
		return errors.New("artifact: a size, count or duration is negative")
	}
	return nil
}
