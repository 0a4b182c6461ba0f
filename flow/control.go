package flow

import "fmt"

// ControlKind is the type of a [Control] record.
type ControlKind uint8

const (
	// ControlWatermark declares that any further record on this input with an event time at or before Control.Time is
	// late.
	ControlWatermark ControlKind = iota + 1
	// ControlBarrier is a checkpoint barrier, which separates the records of one checkpoint from those of the next.
	ControlBarrier
	// ControlIdle excludes the input from the watermark computation until its next batch or watermark.
	ControlIdle
	// ControlEnd is the end of input: no batch or watermark follows, only the barriers of later checkpoints.
	ControlEnd
)

// BarrierKind is the purpose of a checkpoint.
type BarrierKind uint8

const (
	// BarrierCheckpoint is an ordinary, periodic checkpoint.
	BarrierCheckpoint BarrierKind = iota
	// BarrierSavepoint is a savepoint: a checkpoint that the user requested and owns.
	BarrierSavepoint
	// BarrierFinal is a job's last checkpoint. The tasks finish when it is committed.
	BarrierFinal
	// BarrierFlush makes the operators emit the results of all records before it. It takes no snapshot and commits
	// nothing. Only the jobs of materialized views have such barriers, which never leave their process.
	BarrierFlush
)

// String returns "checkpoint", "savepoint", "final" or "flush".
func (k BarrierKind) String() string {
	switch k {
	case BarrierCheckpoint:
		return "checkpoint"
	case BarrierSavepoint:
		return "savepoint"
	case BarrierFinal:
		return "final"
	case BarrierFlush:
		return "flush"
	}
	return fmt.Sprintf("barrier(%d)", uint8(k))
}

// Barrier is a checkpoint barrier. It travels in line with the records and carries the number of its checkpoint.
type Barrier struct {
	Epoch Epoch
	Kind  BarrierKind
	// Unaligned indicates that the checkpoint has switched to unaligned mode, so the barrier immediately overtakes
	// in-flight records wherever it arrives.
	Unaligned bool
	// Clock freezes the job's processing time at this value, from this barrier until another barrier changes it. 0
	// means that time passes normally. See operator.Settled.
	Clock Time
}

// String returns the kind and the checkpoint number, followed by "unaligned" and the clock if they are set.
func (b Barrier) String() string {
	s := fmt.Sprintf("%s %d", b.Kind, b.Epoch)
	if b.Unaligned {
		s += " unaligned"
	}
	if b.Clock != 0 {
		s += " at " + b.Clock.String()
	}
	return s
}

// Control is one control record. It is a small value and is copied.
type Control struct {
	Kind    ControlKind
	Time    Time    // for ControlWatermark
	Barrier Barrier // for ControlBarrier
}

// Watermark returns a watermark record.
func Watermark(t Time) Control { return Control{Kind: ControlWatermark, Time: t} }

// BarrierControl returns a barrier record.
func BarrierControl(b Barrier) Control { return Control{Kind: ControlBarrier, Barrier: b} }

// String formats the record for test scripts and logs.
func (c Control) String() string {
	switch c.Kind {
	case ControlWatermark:
		return "watermark " + c.Time.String()
	case ControlBarrier:
		return c.Barrier.String()
	case ControlIdle:
		return "idle"
	case ControlEnd:
		return "end"
	}
	return fmt.Sprintf("control(%d)", uint8(c.Kind))
}
