package api

import (
	"maps"
	"strconv"
)

// Before a version of a job is decided, an agent starts its program beside what runs, as an
// executor that nobody gives work, and asks it whether it can go on from what the job has kept:
//
//	weir submit ─► server ─► agent ─► program: it listens ─► AskFit ─► Trial
//
// What a Trial refuses never takes the place of what runs.

// AskFit is sent to an executor that was started to validate a program. The response is a Trial, as JSON. Programs of
// older releases do not support it.
const AskFit = "fit"

// Trial is the result of a validation run, in which a job's program is started to check whether it can run.
type Trial struct {
	// Refused is the reason why the program cannot run, or empty if it can. Lines holds its last output if it has
	// exited.
	Refused string   `json:"refused,omitempty"`
	Lines   []string `json:"lines,omitempty"`
	// Looked reports that the program checked itself against the job's checkpoints. The remaining fields are the
	// results of that check.
	Looked bool `json:"looked,omitempty"`
	// Pipeline is the name of the program's pipeline, which is the job's name under `weir run`.
	Pipeline string `json:"pipeline,omitempty"`
	// Epoch is the checkpoint from which the job would resume, or 0 if it would start with empty state. Written is when
	// that checkpoint was committed, in microseconds since 1970.
	Epoch   uint64 `json:"epoch,omitempty"`
	Written int64  `json:"written,omitempty"`
	// Finished reports that the checkpoint was the job's final one, so that there would be nothing to do.
	Finished bool `json:"finished,omitempty"`
	// Others reports that there are no checkpoints under the job's name, but there are under the pipeline's name.
	Others bool `json:"others,omitempty"`
	// StoredVersion is the highest version of the job in its checkpoint storage. Older programs omit it.
	StoredVersion uint64 `json:"stored_version,omitempty"`
	// NeedsStorage reports that the program has no checkpoint location, and supports weir://. Older programs omit it.
	NeedsStorage bool `json:"needs_storage,omitempty"`
	// Notes tell the submitter how the new version affects the job's state.
	Notes []string `json:"notes,omitempty"`
}

// AllowDroppedStateEnv is the environment variable that allows a version of a SQL job to drop state, if it is set to 1.
const AllowDroppedStateEnv = "WEIR_SQL_ALLOW_DROPPED_STATE"

// AllowsDroppedState reports whether a SQL job was submitted with --allow-dropped-state.
func (s *JobSpec) AllowsDroppedState() bool { return s.Env[AllowDroppedStateEnv] == "1" }

// FreshEnv is the environment variable that tells a program the first job version whose checkpoints it may restore. It
// is a variable so that agents of every release pass it on.
const FreshEnv = "WEIR_FRESH_SINCE"

// HasRunEnv is the environment variable by which the leader tells a coordinator that its job has used its checkpoint
// storage before, if it is set to 1.
const HasRunEnv = "WEIR_JOB_HAS_RUN"

// FreshSince returns the first version whose checkpoints the job may restore, or 0 if it may restore all.
func (s *JobSpec) FreshSince() uint64 {
	n, err := strconv.ParseUint(s.Env[FreshEnv], 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Again returns the specification with which to resubmit a version that has run, so that it resumes from its
// checkpoints. Permission to drop state applies to one submission, and is removed.
func (s *JobSpec) Again() JobSpec {
	a := *s
	a.Version = 0
	a.Submitted = 0
	a.By = ""
	if s.FreshSince() > 0 || s.AllowsDroppedState() {
		a.Env = maps.Clone(s.Env)
		delete(a.Env, FreshEnv)
		delete(a.Env, AllowDroppedStateEnv)
	}
	return a
}
