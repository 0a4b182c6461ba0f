package lake

import (
	"strconv"
	"time"
)

// The columns that the change feeds of all table formats have.
const ChangeType, CommitVersion, CommitTimestamp = "_change_type", "_commit_version", "_commit_timestamp"

// The values of [ChangeType] that are derived from the files which a commit adds and removes.
const Inserted, Deleted = "insert", "delete"

// ChangeValues returns those columns as the partition values of a file. kind is "" if the file stores the type of each change.
func ChangeValues(kind string, version int64, committed time.Time) map[string]*string {
	values := map[string]*string{CommitVersion: new(strconv.FormatInt(version, 10)),
		CommitTimestamp: new(committed.UTC().Format("2006-01-02T15:04:05.000Z"))}
	if kind != "" {
		values[ChangeType] = &kind
	}
	return values
}
