package session

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/operator"
	"github.com/weirflow/weir/sql/exec"
	"github.com/weirflow/weir/sql/parse"
	"github.com/weirflow/weir/sql/physical"
)

// The options that set the policy for records that cannot be decoded.
const (
	badRecords         = "bad-records"
	badRecordsTable    = "bad-records.table"
	badRecordsMaxCount = "bad-records.max-count"
	badRecordsMaxShare = "bad-records.max-share"
)

// skipOptions are DuckDB's and Flink's ways to write 'bad-records' = 'skip'.
var skipOptions = func() []string {
	all := []string{"ignore_errors"}
	for _, name := range []string{"json", "csv", "protobuf", "debezium-json", "canal-json"} {
		for _, role := range []string{"", "value.", "key."} {
			all = append(all, role+name+".ignore-parse-errors")
		}
	}
	return all
}()

var badRecordOptions = append([]string{badRecords, badRecordsTable, badRecordsMaxCount, badRecordsMaxShare}, skipOptions...)

// badRecordHandling is what a table does with records that it cannot decode.
type badRecordHandling struct {
	handling exec.BadRecords
	// checksNested applies the policy to the values within nested columns. It is not the default, with which a table may
	// declare the wrong type for a field that no query uses.
	checksNested bool
}

// BadRecords implements [exec.BadRecordTable].
func (h *badRecordHandling) BadRecords() *exec.BadRecords { return &h.handling }

func invalidOption(option, reason string, args ...any) error {
	return &connector.OptionError{Option: option, Reason: fmt.Sprintf(reason, args...)}
}

// newBadRecordHandling reads the options of a table. skip is the option to suggest for skipping bad records, or "" if the
// table has none.
func newBadRecordHandling(options *connector.Definition, skip string) (*badRecordHandling, error) {
	if i := slices.IndexFunc(badRecordOptions, func(name string) bool { return options.Option(name) != "" }); i >= 0 && skip == "" {
		return nil, invalidOption(badRecordOptions[i], "applies only to tables over files, topics and streams; remove it")
	}
	mode, err := badRecordMode(options)
	p := operator.BadPolicy{Mode: mode}
	target := options.Option(badRecordsTable)
	count := options.Option(badRecordsMaxCount)
	share := options.Option(badRecordsMaxShare)
	p.MaxCount, _ = strconv.ParseInt(count, 10, 64) // An invalid number is 0.
	p.MaxShare, _ = strconv.ParseFloat(share, 64)
	switch {
	case err != nil:
	case count != "" && p.MaxCount < 1:
		err = invalidOption(badRecordsMaxCount, "is %q, but must be a positive integer", count)
	case share != "" && !(p.MaxShare > 0 && p.MaxShare <= 1):
		err = invalidOption(badRecordsMaxShare, "is %q, but must be a fraction such as 0.01", share)
	case mode == operator.BadDeadLetter && target == "":
		err = invalidOption(badRecords, "is dead-letter, which requires '%s' = 'name'", badRecordsTable)
	case mode != operator.BadDeadLetter && target != "":
		err = invalidOption(badRecordsTable, "requires 'bad-records' = 'dead-letter'")
	case mode != operator.BadFail:
	case count != "":
		err = invalidOption(badRecordsMaxCount, "requires 'bad-records' = 'skip' or 'dead-letter'")
	case share != "":
		err = invalidOption(badRecordsMaxShare, "requires 'bad-records' = 'skip' or 'dead-letter'")
	case skip != "":
		p.Remedy = "to continue past such records, add " + skip + " to the options of the table"
	}
	return &badRecordHandling{exec.BadRecords{Policy: p, Table: target}, mode != operator.BadFail || options.Option(badRecords) != ""}, err
}

var (
	badModes     = map[string]operator.BadMode{"": operator.BadFail, "fail": operator.BadFail, "skip": operator.BadSkip, "dead-letter": operator.BadDeadLetter}
	skipMeanings = map[string]string{"true": "skip", "false": "fail"}
)

func badRecordMode(options *connector.Definition) (operator.BadMode, error) {
	name := options.Option(badRecords)
	for _, option := range skipOptions {
		value := options.Option(option)
		switch meaning := skipMeanings[strings.ToLower(value)]; {
		case value == "":
		case meaning == "":
			return 0, invalidOption(option, "is %q, but must be true or false", value)
		case name != "" && name != meaning:
			return 0, invalidOption(option, "contradicts another option; remove one of them")
		default:
			name = meaning
		}
	}
	mode, ok := badModes[name]
	if !ok {
		return 0, invalidOption(badRecords, "is %q, but must be fail, skip or dead-letter", name)
	}
	return mode, nil
}

// openDeadLetters opens the dead-letter tables of a plan's scans.
func (n *Session) openDeadLetters(p *physical.Plan) error {
	for _, scan := range p.Scans() {
		source, ok := scan.Table.(exec.BadRecordTable)
		if !ok || source.BadRecords().Table == "" {
			continue
		}
		bad := source.BadRecords()
		t := cmp.Or(n.catalog.Table(bad.Table), n.catalog.Table(strings.ToLower(bad.Table)))
		if t == nil || t.Key != nil || len(t.Columns) == 0 {
			return parse.Errorf(scan.Place, bad.Table, "is the '%s' of this table, and must be a table with a connector and without a primary key",
				badRecordsTable).Instead("write CREATE TABLE %s (source text, location text, reason text, raw bytea, at timestamptz) WITH (…)", bad.Table)
		}
		if readsTopicOf(n.catalog.ScannedTable(scan.From.Name), t) {
			return parse.Errorf(scan.Place, scan.TableName(), "reads its own dead-letter topic").Instead("give table %s another topic", bad.Table)
		}
		d, _, err := n.definition(t)
		if err != nil {
			return err
		}
		bad.Columns = d.Schema.Columns
		if bad.Target, err = n.target(t, t.Place, bad.Columns); err != nil {
			return err
		}
	}
	return nil
}

// readsTopicOf reports whether a source, which may be nil, reads the topic to which a sink writes.
func readsTopicOf(source, sink *parse.CreateTable) bool {
	if source == nil {
		return false
	}
	written := func(o parse.Option) string { return o.Value }
	from, to := locate(source, written), locate(sink, written)
	topic := to.place["topic"] + to.place["stream"]
	matches, _ := regexp.MatchString("^(?:"+from.place["topic-pattern"]+")$", topic) // The connector has validated it.
	return topic != "" && slices.Equal(from.servers, to.servers) &&
		(matches || slices.Contains(strings.Split(from.place["topic"]+from.place["stream"], ";"), topic))
}
