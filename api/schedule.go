package api

import "time"

// ScheduledTimeEnv is the environment variable that holds the scheduled time of a run, in RFC 3339 format with the
// offset of the schedule's time zone. It keeps its value when the run starts late or is restarted.
const ScheduledTimeEnv = "WEIR_SCHEDULED_TIME"

// ScheduleSpec is a job that the cluster runs on a cron schedule. The schedule has the name of the job, and each run is
// a new version of that job.
type ScheduleSpec struct {
	// Cron is a cron expression with five fields, such as "30 2 * * *", or a descriptor such as "@daily" or "@every 10m".
	Cron string `json:"cron"`
	// TimeZone is the IANA name of the time zone in which Cron is evaluated. The default is UTC.
	TimeZone string `json:"time_zone,omitempty"`
	// Job is submitted for each run. A run never resumes from the checkpoints of an earlier run.
	Job JobSpec `json:"job"`
}

// ScheduleInfo is a schedule and its run history.
type ScheduleInfo struct {
	Spec   ScheduleSpec `json:"spec"`
	Paused bool         `json:"paused"`
	// Next is the next scheduled time, in microseconds since 1970. It is absent while the schedule is paused.
	Next int64 `json:"next,omitempty"`
	// Runs is the run history, oldest first. A list of schedules contains only the latest run that was started.
	Runs []ScheduledRun `json:"runs"`
	// Index is the index of the schedule's last change.
	Index uint64 `json:"index"`
}

// ScheduleList is a page of schedules, ordered by name.
type ScheduleList struct {
	Items []ScheduleInfo `json:"items"`
	// Next is the cursor of the next page. It is absent on the last page.
	Next string `json:"next,omitempty"`
}

// Statuses of scheduled times at which no run was started. A run that was started has the status of its job.
const (
	// RunSkipped means that the job was still running at the scheduled time.
	RunSkipped = "skipped"
	// RunMissed means that the cluster had no leader from the scheduled time until the following one.
	RunMissed = "missed"
)

// ScheduledRun is an entry in the run history of a schedule. Times are in microseconds since 1970.
type ScheduledRun struct {
	// Time is the scheduled time.
	Time int64 `json:"time"`
	// Status is the status of the job, or "skipped" or "missed" if no run was started.
	Status string `json:"status"`
	// Reason explains the status, for example with the cause of a failure.
	Reason string `json:"reason,omitempty"`
	// Count is the number of consecutive scheduled times that a skipped or missed entry stands for.
	Count int `json:"count,omitempty"`
	// Until is the last of these scheduled times.
	Until int64 `json:"until,omitempty"`
	// Version is the version of the job that executes the run.
	Version uint64 `json:"version,omitempty"`
	// Manual is true if a user started the run.
	Manual bool `json:"manual,omitempty"`
	// By is the name of the token that started a manual run.
	By string `json:"by,omitempty"`
	// Started is when the run was submitted.
	Started int64 `json:"started,omitempty"`
	// Ended is when the run ended.
	Ended int64 `json:"ended,omitempty"`
	// RecordsIn is the number of records that the sources of an ended run read.
	RecordsIn int64 `json:"records_in,omitempty"`
	// RecordsOut is the number of records that the sinks of an ended run received.
	RecordsOut int64 `json:"records_out,omitempty"`
}

// Scheduled is the response to creating or replacing a schedule.
type Scheduled struct {
	Schedule string `json:"schedule"`
	// DryRun is true if nothing was changed.
	DryRun bool `json:"dry_run"`
	// Next holds the next scheduled times, in microseconds since 1970.
	Next []int64 `json:"next"`
	// Notes are messages for the user.
	Notes []string `json:"notes,omitempty"`
	Index uint64   `json:"index"`
}

// RunRequest starts a run of a schedule immediately.
type RunRequest struct {
	// Time is the scheduled time that the job is given, in microseconds since 1970. Set it to backfill a past run. The
	// default is the current time.
	Time int64 `json:"time,omitempty"`
}

// ScheduledTime parses the value of [ScheduledTimeEnv] in the job's environment. It returns false if there is none.
func (s *JobSpec) ScheduledTime() (time.Time, bool) {
	t, err := time.Parse(time.RFC3339, s.Env[ScheduledTimeEnv])
	return t, err == nil
}
