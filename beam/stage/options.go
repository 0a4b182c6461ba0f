package stage

import (
	"cmp"
	"errors"
	"time"
)

// Options configure how a plan's stages run.
type Options struct {
	// Name is the job's display name.
	Name string
	// Workers are the SDK workers of this process. No default.
	Workers *Workers
	// BundleElements, BundleBytes and BundleAge are the limits at which a bundle ends. Defaults: 10,000 elements, 4 MB
	// of input, 1 second.
	BundleElements int
	BundleBytes    int
	BundleAge      time.Duration
	// Output is how many bytes of a bundle's output are buffered until it ends. A bundle with more is flushed early,
	// and cannot be retried. Default: 32 MB.
	Output int
	// Tries is the number of attempts of a bundle before the job fails. Default: 4.
	Tries int
	// Group limits the bytes of a group's values that are sent to a worker as one element. Default: 256 MB.
	Group int
	// Restarts says that the job takes checkpoints and runs in streaming mode, so side inputs, which subtasks hold only
	// in memory, must be replayed after a restart. Default: false.
	Restarts bool
	// Metrics, if set, receives the metrics that workers report.
	Metrics *JobMetrics
}

// EnsureDefaults sets the defaults of zero fields.
func (o *Options) EnsureDefaults() {
	o.BundleElements = cmp.Or(o.BundleElements, 10_000)
	o.BundleBytes = cmp.Or(o.BundleBytes, 4<<20)
	o.BundleAge = cmp.Or(o.BundleAge, time.Second)
	o.Output = cmp.Or(o.Output, 32<<20)
	o.Tries = cmp.Or(o.Tries, 4)
	o.Group = cmp.Or(o.Group, elementBytes)
}

// Validate rejects invalid options.
func (o *Options) Validate() error {
	if o.Workers == nil {
		return errors.New("stage: options without workers")
	}
	if o.BundleElements < 0 || o.BundleBytes < 0 || o.BundleAge < 0 || o.Output < 0 || o.Tries < 0 || o.Group < 0 {
		return errors.New("stage: a limit is negative")
	}
	return nil
}
