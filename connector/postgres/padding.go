package postgres

import (
	"bytes"
	"fmt"
	"log/slog"
	"slices"
	"unsafe"

	"github.com/weirflow/weir/connector/internal/dbrow"
)

// PostgreSQL pads a char(n) with spaces, and ignores them in comparisons. SQL has only text, so it reads such a value as
// PostgreSQL casts it to text: without the trailing spaces.

// paddingOption is the table option that says whether char(n) values lose their trailing spaces.
const paddingOption = "char-padding"

func (c sourceColumn) padded() bool { return c.Send == "bpcharsend" }

// trimming returns a setter that removes trailing spaces before it calls set, which may be nil.
func trimming(set setter) setter {
	if set == nil {
		return nil
	}
	return func(p unsafe.Pointer, b []byte, texts *dbrow.Texts) error {
		return set(p, bytes.TrimRight(b, " "), texts)
	}
}

// keepPaddingOf makes a resolved source read the WAL as its snapshot was read, so that each retraction equals the row that
// the job has. It warns if the table option asks for something else.
func (s *source) keepPaddingOf(from place, log *slog.Logger) {
	for _, t := range s.tables {
		if t.trim == from.Trimmed {
			continue
		}
		t.trim = from.Trimmed
		how := "with its trailing spaces, which count in comparisons and joins"
		value := "keep"
		if t.trim {
			how, value = "without its trailing spaces", "trim"
		}
		for _, c := range t.columns {
			if c.padded() && slices.Contains(dbrow.Columns(t.Fields), c.Name) {
				log.Warn(fmt.Sprintf("postgres: the job continues to read column %q of table %s, a %s, as in its snapshot: %s; "+
					"set '%s' = '%s' on all of the job's PostgreSQL tables to accept that, or %s",
					c.Name, quoted(t.name), c.SQL, how, paddingOption, value, dbrow.Resnapshot))
			}
		}
	}
}
