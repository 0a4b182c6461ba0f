package postgres

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgconn"
)

// The server sends a value in its binary format or as text. The binary format is faster, and a source uses it for the
// common types. For every other type the server's own output function is the only exact description, so the source
// asks for text, with settings that make the text independent of the configuration of the server and the role.
//
// A snapshot chooses the format for each column. pgoutput has one format for the whole stream, which is text as soon as
// one column needs it. The common types are therefore decoded from both formats, to the same values.

// textSettings returns the statements that fix the text format of values. scope is "LOCAL" or "SESSION".
func (s *source) textSettings(scope string) string {
	settings := []string{"DateStyle = ISO", "IntervalStyle = postgres", "extra_float_digits = 3", "bytea_output = hex"}
	if slices.ContainsFunc(s.tables, func(t *sourceTable) bool { return t.Kind == "v" }) {
		// The rows of a view may depend on the time zone and the locale, as those of date_trunc do.
		if !s.needsText() {
			return ""
		}
	} else {
		settings = append(settings, "TimeZone = 'UTC'", "lc_monetary = 'C'")
	}
	return "SET " + scope + " " + strings.Join(settings, "; SET "+scope+" ")
}

// needsText reports whether some column can be read only as text.
func (s *source) needsText() bool {
	return slices.ContainsFunc(s.tables, func(t *sourceTable) bool {
		return slices.ContainsFunc(t.reads, func(r *reading) bool { return r.binary == nil })
	})
}

// alignFormats makes the snapshot use text for the columns that pgx decodes, if the replication stream will.
func (s *source) alignFormats() {
	if s.bounded || !s.needsText() {
		return
	}
	for _, t := range s.tables {
		t.preferText()
	}
}

func (t *sourceTable) preferText() {
	for _, r := range t.reads {
		if r.viaPgx {
			r.binary = nil
		}
	}
}

// selected returns the select list of the fields' columns, for a result in the binary format.
func (t *sourceTable) selected() string {
	list := make([]string, len(t.Fields))
	for i, f := range t.Fields {
		list[i] = quoted(pgx.Identifier{f.Column})
		if t.reads[i].binary == nil {
			// concat calls the type's output function, as pgoutput does; a cast to text differs for some types, such as
			// boolean and inet. IS NULL would also hold for a composite value whose fields are all NULL.
			list[i] = fmt.Sprintf("CASE WHEN pg_catalog.num_nulls(%s) = 0 THEN pg_catalog.concat(%[1]s) END", list[i])
		}
	}
	return strings.Join(list, ", ")
}

// errNeedsText ends a replication stream in the binary format, which is then reopened in the text format.
var errNeedsText = errors.New("the replication stream is reopened in the text format")

// noteFormat returns the error of a replication stream. If the cause is the binary format, it selects text for the
// next stream and returns an error that can be retried.
func (s *source) noteFormat(err error) error {
	// An array or a composite type has a binary format only if its elements do, which the server notices when it sends
	// a value, even one of a column that the source does not read.
	if pg, ok := errors.AsType[*pgconn.PgError](err); ok && pg.Code == "42883" && !s.textStream.Load() {
		err = fmt.Errorf("%s: %w", pg.Message, errNeedsText)
	}
	if errors.Is(err, errNeedsText) {
		s.textStream.Store(true)
	}
	return err
}
