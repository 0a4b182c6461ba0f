package session

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
)

// The options that set the policy for records that cannot be decoded.
const (
	badRecords         = "bad-records"
	badRecordsMaxCount = "bad-records.max-count"
	badRecordsMaxShare = "bad-records.max-share"
)

// skipOptions are DuckDB's and Flink's ways to write 'bad-records' = 'skip'.
var skipOptions = []string{"ignore_errors", "json.ignore-parse-errors", "value.json.ignore-parse-errors", "csv.ignore-parse-errors"}

var badRecordOptions = append([]string{badRecords, badRecordsMaxCount, badRecordsMaxShare}, skipOptions...)

// badPolicy returns the policy that the options select for a table. skip is the option to suggest for skipping bad
// records, or "" if the table has none.
func badPolicy(options *connector.Definition, skip string) (p operator.BadPolicy, _ error) {
	invalid := func(option, reason string) (operator.BadPolicy, error) {
		return p, &connector.OptionError{Option: option, Reason: reason}
	}
	mode := options.Option(badRecords)
	for _, name := range badRecordOptions {
		value := options.Option(name)
		meaning := map[string]string{"true": "skip", "false": "fail"}[strings.ToLower(value)]
		switch {
		case value == "":
		case skip == "":
			return invalid(name, "applies only to tables over files, topics and streams; remove it")
		case !slices.Contains(skipOptions, name):
		case meaning == "":
			return invalid(name, fmt.Sprintf("is %q, but must be true or false", value))
		case mode != "" && mode != meaning:
			return invalid(name, "contradicts another option; remove one of them")
		default:
			mode = meaning
		}
	}
	count, share := options.Option(badRecordsMaxCount), options.Option(badRecordsMaxShare)
	p.MaxCount, _ = strconv.ParseInt(count, 10, 64) // An invalid number is 0.
	p.MaxShare, _ = strconv.ParseFloat(share, 64)
	switch {
	case count != "" && p.MaxCount < 1:
		return invalid(badRecordsMaxCount, fmt.Sprintf("is %q, but must be a positive integer", count))
	case share != "" && !(p.MaxShare > 0 && p.MaxShare <= 1):
		return invalid(badRecordsMaxShare, fmt.Sprintf("is %q, but must be a fraction such as 0.01", share))
	case mode == "skip":
		p.Mode = operator.BadSkip
	case count != "":
		return invalid(badRecordsMaxCount, "requires 'bad-records' = 'skip'")
	case share != "":
		return invalid(badRecordsMaxShare, "requires 'bad-records' = 'skip'")
	case mode != "" && mode != "fail":
		return invalid(badRecords, fmt.Sprintf("is %q, but must be fail or skip", mode))
	case skip != "":
		p.Remedy = "to continue past such records, add " + skip + " to the options of the table"
	}
	return p, nil
}
