package jobservice

import (
	jobpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/jobmanagement_v1"
)

const (
	stopped    = jobpb.JobState_STOPPED
	starting   = jobpb.JobState_STARTING
	running    = jobpb.JobState_RUNNING
	draining   = jobpb.JobState_DRAINING
	drained    = jobpb.JobState_DRAINED
	cancelling = jobpb.JobState_CANCELLING
	cancelled  = jobpb.JobState_CANCELLED
	updating   = jobpb.JobState_UPDATING
	updated    = jobpb.JobState_UPDATED
	failed     = jobpb.JobState_FAILED
	done       = jobpb.JobState_DONE
)

// terminal reports whether s is a terminal state.
func terminal(s State) bool {
	switch s {
	case done, failed, cancelled, drained, updated:
		return true
	}
	return false
}

// afterReport returns the next state of a job in state from whose runner reports state to. It returns from if the
// report changes nothing.
func afterReport(from, to State) State {
	if terminal(from) {
		return from
	}
	switch to {
	case failed:
		return failed
	case cancelled, done:
		switch {
		case from == updating:
			return updated
		case from == draining && to == done:
			return drained
		}
		return to
	case starting, running:
		if from == stopped || from == starting || from == running {
			return to
		}
	}
	// The job was asked to stop, and the runner has not noticed yet.
	return from
}

// afterRequest returns the next state of a job in state from when a client requests CANCELLING, DRAINING or UPDATING.
// It returns from if the job is already stopping at least as quickly. ok is false if the transition is not allowed.
func afterRequest(from, to State) (s State, ok bool) {
	switch to {
	case cancelling:
		if terminal(from) {
			return from, true
		}
		return cancelling, true
	case draining:
		switch from {
		case stopped, starting, running:
			return draining, true
		case updating:
			return from, false
		}
		return from, true
	case updating:
		return updating, from == running
	}
	return from, false
}
