package flow

import "fmt"

// Code identifies the condition that an error reports. Unlike the text of an error, a code is the same in every
// release, so programs may test for it. A process may receive codes that it does not know from a later release.
type Code string

// The codes. An error that has none is classified only by its [Domain].
const (
	// CodeOutOfMemory means that an operator needs more memory than its job may use.
	CodeOutOfMemory Code = "out_of_memory"
	// CodeDiskFull means that a disk or a quota is full. Every error that wraps ENOSPC has this code.
	CodeDiskFull Code = "disk_full"
	// CodePositionLost means that a source no longer has the data that follows the job's read position.
	CodePositionLost Code = "position_lost"
	// CodeSourceChanged means that the rows or the schema of a source have changed in a way that the job cannot follow.
	CodeSourceChanged Code = "source_changed"
	// CodeBadRecord means that a source has a record or a value that the job cannot read.
	CodeBadRecord Code = "bad_record"
	// CodeLateRecords marks the warning that an operator drops many late records.
	CodeLateRecords Code = "late_records"
	// CodeTargetDiverged means that the contents of a sink's target differ from the output that the job has committed.
	CodeTargetDiverged Code = "target_diverged"
	// CodeTargetRejected means that a sink's target rejects the rows of a checkpoint.
	CodeTargetRejected Code = "target_rejected"
	// CodeStateUnusable means that the state in a checkpoint is corrupt, or does not fit the program.
	CodeStateUnusable Code = "state_unusable"
	// CodeKeyRequired means that a table needs a primary key.
	CodeKeyRequired Code = "key_required"
	// CodeUnsupportedType means that a sink's target cannot store the type of a column.
	CodeUnsupportedType Code = "unsupported_type"
)

// Wrap returns err with the code and any remedies, as [Advise] adds them. If err is nil, Wrap returns nil.
func (c Code) Wrap(err error, remedies ...Remedy) error {
	if err == nil {
		return nil
	}
	e := Explain(err).Advise(remedies...)
	if c != "" {
		e.Code = c
	}
	return e.Wrap(err)
}

// CodeOf returns the outermost code of an error, or "" if the error has none.
func CodeOf(err error) Code { return explain(err).Code }

// Advise returns err with remedies, whose text follows that of err after semicolons. The code of err stays the same. If
// err is nil, Advise returns nil.
func Advise(err error, remedies ...Remedy) error { return Code("").Wrap(err, remedies...) }

// Action is a step that each interface performs in its own way. The values are the same in every release.
type Action string

// The actions, with their wording for a job.
const (
	// StartFresh discards the state of the job: "restart the job with --fresh".
	StartFresh Action = "start_fresh"
	// StartFreshWithoutSavepoint is StartFresh where a savepoint would not help either: "restart the job with --fresh
	// (without --from)".
	StartFreshWithoutSavepoint Action = "start_fresh_without_savepoint"
	// Restart resumes the job after the correction that [Remedy.Before] describes: ", and restart the job". An interface
	// that restarts jobs by itself shows only the correction.
	Restart Action = "restart"
	// SetOption resumes the job with [Remedy.Option]: "restart the job with" and the option.
	SetOption Action = "set_option"
	// RaiseMemory gives the job more memory: "increase --memory".
	RaiseMemory Action = "raise_memory"
	// AddPrimaryKey declares the key of a table: "add PRIMARY KEY (column) NOT ENFORCED to the table".
	AddPrimaryKey Action = "add_primary_key"
	// SetPrecision declares the precision of a numeric column: "use a type such as numeric(18,2)".
	SetPrecision Action = "set_precision"
	// SkipCheckpoint loses the output of a checkpoint, in the way that [Remedy.After] describes: "to resume without the
	// rows of this checkpoint, ". An interface that promises a complete result omits this remedy.
	SkipCheckpoint Action = "skip_checkpoint"
)

// Remedy returns the remedy that consists of the action.
func (a Action) Remedy() Remedy { return Remedy{Action: a} }

// Remedy is advice on how to correct an error: the wording of an action between two pieces of prose that hold in every
// interface. A remedy without an action is only prose.
type Remedy struct {
	Before string
	Action Action
	// Option is the option to set, as the author of the job writes it. SetOption requires one, and the two actions that
	// discard the state may have one. It must not contain values of the user.
	Option string
	After  string
}

// String returns the remedy in the terms of the command line, which Go jobs and SQL jobs share.
func (r Remedy) String() string {
	var action string
	switch r.Action {
	case StartFresh, StartFreshWithoutSavepoint:
		action = "restart the job with --fresh"
		if r.Action == StartFreshWithoutSavepoint {
			action += " (without --from)"
		}
		if r.Option != "" {
			action += " and " + r.Option
		}
	case Restart:
		action = ", and restart the job"
	case SetOption:
		action = "restart the job with " + r.Option
	case RaiseMemory:
		action = "increase --memory"
	case AddPrimaryKey:
		action = "add PRIMARY KEY (column) NOT ENFORCED to the table"
	case SetPrecision:
		action = "use a type such as numeric(18,2)"
	case SkipCheckpoint:
		action = "to resume without the rows of this checkpoint, "
	}
	return r.Before + action + r.After
}

// Prefix returns the remedy with prose in front of it.
func (r Remedy) Prefix(format string, args ...any) Remedy {
	r.Before = fmt.Sprintf(format, args...) + r.Before
	return r
}

// Suffix returns the remedy with prose after it.
func (r Remedy) Suffix(format string, args ...any) Remedy {
	r.After += fmt.Sprintf(format, args...)
	return r
}
