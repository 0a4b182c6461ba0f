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

// AskFit is for an executor that was started for a trial: the answer is a Trial, as JSON. Programs
// of older releases don't know it.
const AskFit = "fit"

// Trial is what came of starting a job's program to see whether it can run.
type Trial struct {
	// Refused says why it can't, empty: it can. Lines are the last that it has printed, if it has ended.
	Refused string   `json:"refused,omitempty"`
	Lines   []string `json:"lines,omitempty"`
	// Looked says that the program has compared itself with what the job has kept; the rest is of that.
	Looked bool `json:"looked,omitempty"`
	// Pipeline is what the program calls its pipeline: the name of a job of `weir run`.
	Pipeline string `json:"pipeline,omitempty"`
	// Epoch is that from which the job would go on, 0: it would begin anew; Written is when it was
	// committed, in microseconds since 1970.
	Epoch   uint64 `json:"epoch,omitempty"`
	Written int64  `json:"written,omitempty"`
	// Finished says that the epoch was the job's last: there would be nothing left to do.
	Finished bool `json:"finished,omitempty"`
	// Others says that nothing was kept under the job's name, but under the pipeline's.
	Others bool `json:"others,omitempty"`
	// StoredVersion is the highest version of the job in its checkpoint storage. Older programs omit it.
	StoredVersion uint64 `json:"stored_version,omitempty"`
}

// FreshEnv is the variable that tells a program from which version on what a job has kept counts: a
// number. That way it goes through agents of any release.
const FreshEnv = "WEIR_FRESH_SINCE"

// FreshSince is the version from which on what the job has kept counts; 0: all of it does.
func (s *JobSpec) FreshSince() uint64 {
	n, err := strconv.ParseUint(s.Env[FreshEnv], 10, 64)
	if err != nil {
		return 0
	}
	return n
}

// Again is a specification to be submitted once more, of a version that has run: what that has kept
// counts.
func (s *JobSpec) Again() JobSpec {
	a := *s
	a.Version, a.Submitted, a.By = 0, 0, ""
	if s.FreshSince() > 0 {
		a.Env = maps.Clone(s.Env)
		delete(a.Env, FreshEnv)
	}
	return a
}
