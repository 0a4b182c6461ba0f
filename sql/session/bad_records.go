package session

import (
	"cmp"
	"fmt"
	"math"
	"regexp"
	"slices"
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

// skipInPath says how to skip the bad records of files that a query names by their path.
const skipInPath = "read the files with read_csv('…', ignore_errors = true) or read_json('…', ignore_errors = true)"

// skipInTable says how to give a table or a source the option that skips its bad records.
func (n *Session) skipInTable(option string) string {
	if n.Database != nil {
		return "add " + option + " to the options in its CREATE statement or, if it exists, run ALTER SOURCE … SET (" + option + ")"
	}
	return "add " + option + " to the options of the table"
}

// newBadRecordHandling reads the options of a table. skip says how to skip bad records, or is "" if the table has none.
func newBadRecordHandling(options *connector.Definition, skip string) (*badRecordHandling, error) {
	if i := slices.IndexFunc(badRecordOptions, func(name string) bool { return options.Option(name) != "" }); i >= 0 && skip == "" {
		return nil, invalidOption(badRecordOptions[i], "applies only to tables over files, topics and streams; remove it")
	}
	r := options.Reader()
	mode := badRecordMode(r)
	p := operator.BadPolicy{Mode: mode, MaxCount: r.Int(badRecordsMaxCount, 0, 1, math.MaxInt64), MaxShare: r.Fraction(badRecordsMaxShare)}
	target := options.Option(badRecordsTable)
	switch {
	case mode == operator.BadDeadLetter && target == "":
		r.Fail(badRecords, "is dead-letter, which requires '%s' = 'name'", badRecordsTable)
	case mode != operator.BadDeadLetter && target != "":
		r.Fail(badRecordsTable, "requires 'bad-records' = 'dead-letter'")
	case mode != operator.BadFail:
	case p.MaxCount != 0:
		r.Fail(badRecordsMaxCount, "requires 'bad-records' = 'skip' or 'dead-letter'")
	case p.MaxShare != 0:
		r.Fail(badRecordsMaxShare, "requires 'bad-records' = 'skip' or 'dead-letter'")
	case skip != "":
		p.Remedy = "to continue past such records, " + skip
	}
	return &badRecordHandling{exec.BadRecords{Policy: p, Table: target}, mode != operator.BadFail || options.Option(badRecords) != ""}, r.Err()
}

var badModes = map[string]operator.BadMode{"": operator.BadFail, "fail": operator.BadFail, "skip": operator.BadSkip, "dead-letter": operator.BadDeadLetter}

func badRecordMode(r *connector.OptionReader) operator.BadMode {
	name := r.OneOf(badRecords, "fail", "skip", "dead-letter")
	for _, option := range skipOptions {
		meaning := map[string]string{"true": "skip", "false": "fail"}[r.OneOf(option, "true", "false")]
		if name != "" && meaning != "" && name != meaning {
			r.Fail(option, "contradicts another option; remove one of them")
		}
		name = cmp.Or(name, meaning)
	}
	return badModes[name]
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
