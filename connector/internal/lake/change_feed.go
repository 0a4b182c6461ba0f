package lake

import (
	"cmp"
	"strconv"
	"time"

	"github.com/weirflow/weir/connector"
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

// ReadsChangeFeed parses the option 'read-change-feed'.
func ReadsChangeFeed(d *connector.Definition) (bool, error) {
	const option = "read-change-feed"
	on, err := strconv.ParseBool(cmp.Or(d.Option(option), "false"))
	if err != nil {
		return false, &connector.OptionError{Option: option, Reason: "must be 'true' or 'false'"}
	}
	return on, nil
}
