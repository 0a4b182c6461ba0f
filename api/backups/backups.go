// Package backups has the types of the HTTP API for the backups of a whole cluster.
package backups

// Request asks for a backup.
type Request struct {
	// Have describes the files of an earlier backup. The archive omits the bytes that they still have in common with the cluster.
	Have []File `json:"have,omitempty"`
	// ExcludeJobs names the jobs and schedules that the backup omits.
	ExcludeJobs []string `json:"exclude_jobs,omitempty"`
}

// File is the beginning of a file that the client has.
type File struct {
	Name string `json:"name"`
	// Version is the one that the archive has stated.
	Version string `json:"version,omitempty"`
	// Size is the stable size that the archive has stated.
	Size int64 `json:"size"`
	// TailSize is the number of the last bytes that TailChecksum covers, at most 4,096.
	TailSize int `json:"tail_size,omitempty"`
	// TailChecksum is their CRC-32C.
	TailChecksum int64 `json:"tail_checksum,omitempty"`
}

// Status describes the scheduled backups. Times are in microseconds since 1970.
type Status struct {
	// Location is backup.location without its query. It is absent if no backups are scheduled.
	Location string `json:"location,omitempty"`
	// IntervalSeconds is backup.interval.
	IntervalSeconds float64 `json:"interval_seconds,omitempty"`
	// Number is that of the latest complete backup, if there is one.
	Number uint64 `json:"number,omitempty"`
	// Time is the moment that the latest backup has saved.
	Time int64 `json:"time,omitempty"`
	// Bytes is its size.
	Bytes int64 `json:"bytes,omitempty"`
	// NewBytes is the part of it that the backup before it lacked.
	NewBytes int64 `json:"new_bytes,omitempty"`
	// CopiedBytes is the progress of the backup that is running.
	CopiedBytes int64 `json:"copied_bytes,omitempty"`
	// ExpectedBytes is what that backup has to copy.
	ExpectedBytes int64 `json:"expected_bytes,omitempty"`
	// Problem is the error of the latest attempt, if that has failed.
	Problem string `json:"problem,omitempty"`
}
