package window

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirflow/weir/operator"
)

// Aggregator folds records into an accumulator, so that a window stores one Acc instead of its records.
type Aggregator[In, Acc, Out any] = operator.Aggregator[In, Acc, Out]

// Process is a function over all records of a window, for computations that cannot be done incrementally. elements is
// valid only during the call, and its order is undefined.
type Process[K comparable, In, R any] func(key K, w Window, pane Pane, elements []In, emit func(R))

// Config configures a window operator, apart from its aggregate.
type Config[K comparable, In any] struct {
	Spec
	// Name is the name of the operator's state. Default: "window".
	Name string
	// Key extracts the key of a record.
	Key operator.Key[In, K]
	// Gap returns the session gap for [SessionDynamic].
	Gap func(In) time.Duration
}

// Validate rejects an incomplete configuration.
func (c *Config[K, In]) Validate() error {
	if err := c.Spec.Validate(); err != nil {
		return err
	}
	switch {
	case c.Key.Of == nil || c.Key.Hash == nil:
		return errors.New("window: no key; windows are computed per key, so call KeyBy first")
	case c.Assigner.Dynamic != (c.Gap != nil):
		return fmt.Errorf("window: the windows are %v, and Gap is set: %t; SessionDynamic and Gap must be used together",
			c.Assigner, c.Gap != nil)
	}
	return nil
}

// needsMerge reports whether accumulators will be merged.
func (s Spec) needsMerge() bool {
	switch a := s.Assigner; a.Kind {
	case KindSession:
		return true
	case KindSliding, KindCumulative:
		return s.plain() && a.Size != a.Slide
	case KindCount:
		return a.N > a.Every
	}
	return false
}
