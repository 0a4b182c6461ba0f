package operator

import "github.com/weirflow/weir/flow"

// Sided is implemented by operators at the head of a chain that have side inputs: ports whose data is looked up while
// the records of the main inputs are processed. Only the main inputs determine the operator's Watermark and whether its
// task is idle.
type Sided interface {
	// Aside reports whether a port is a side input. At least one port must be a main input.
	Aside(p flow.Port) bool
	// AsideWatermark delivers the watermark of a side input. If that releases output, the operator advances its own
	// watermark with Task.Advance.
	AsideWatermark(p flow.Port, t flow.Time) error
	// AsideFirst reports whether the side inputs are to be read completely before the main inputs. This is valid only
	// in batch mode, where all input already exists; otherwise an upstream operator that feeds both ports would
	// deadlock on backpressure.
	AsideFirst() bool
}
