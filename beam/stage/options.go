package stage

import (
	"errors"
	"time"
)

// Options say how a plan's stages run.
type Options struct {
	// Name is the job's name, for people, and part of what workers know stages by.
	Name string
	// Workers are those of this process. No default.
	Workers *Workers
	// BundleElements, BundleBytes and BundleAge end a bundle. 10,000 elements, 4 MB of
	// input, 1 second.
	BundleElements int
	BundleBytes    int
	BundleAge      time.Duration
	// Output is how many bytes of output of a bundle are kept until it has ended. A bundle
	// with more is let go early, and can't be tried again. 32 MB.
	Output int
	// Tries is how often a bundle is tried before the job fails. 4.
	Tries int
	// Group is the largest group by key that goes to workers in one piece, in bytes of its
	// values. 256 MB.
	Group int
	// Restarts says that the job keeps epochs, and is run in streaming mode: what subtasks
	// have in memory only must come again after a restart. Default: it does not.
	Restarts bool
	// MaxParallelism is that of the graph. 0: the engine's default.
	MaxParallelism int
	// JobMetrics, where set, gets what workers have counted.
	Metrics *JobMetrics
}

// EnsureDefaults fills what is zero.
func (o *Options) EnsureDefaults() {
	if o.BundleElements == 0 {
		o.BundleElements = 10_000
	}
	if o.BundleBytes == 0 {
		o.BundleBytes = 4 << 20
	}
	if o.BundleAge == 0 {
		o.BundleAge = time.Second
	}
	if o.Output == 0 {
		o.Output = 32 << 20
	}
	if o.Tries == 0 {
		o.Tries = 4
	}
	if o.Group == 0 {
		o.Group = elementBytes
	}
}

// Validate refuses what can't work.
func (o *Options) Validate() error {
	if o.Workers == nil {
		return errors.New("stage: options without workers")
	}
	if o.BundleElements < 0 || o.BundleBytes < 0 || o.BundleAge < 0 || o.Output < 0 || o.Tries < 0 || o.Group < 0 {
		return errors.New("stage: a limit is negative")
	}
	return nil
}
