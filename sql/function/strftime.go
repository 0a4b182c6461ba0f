package function

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirflow/weir/sql/parse"
)

// strftimePatterns has the template pattern of to_char for each specifier of strftime.
var strftimePatterns = map[string]string{"%Y": "YYYY", "%y": "YY", "%m": "MM", "%-m": "FMMM", "%d": "DD", "%-d": "FMDD", "%j": "DDD",
	"%H": "HH24", "%-H": "FMHH24", "%I": "HH12", "%-I": "FMHH12", "%M": "MI", "%S": "SS", "%f": "US", "%g": "MS", "%p": "AM", "%a": "Dy",
	"%A": "FMDay", "%b": "Mon", "%B": "FMMonth", "%G": "IYYY", "%V": "IW", "%u": "ID", "%z": "OF", "%Z": "TZ", "%F": "YYYY-MM-DD",
	"%T": "HH24:MI:SS", "%%": "%"}

// TemplateOfStrftime translates the format of DuckDB's strftime and strptime into one of to_char and to_timestamp.
func TemplateOfStrftime(at parse.Place, format string) (string, error) {
	var b strings.Builder
	for format != "" {
		literal, _, _ := strings.Cut(format, "%")
		if strings.Contains(literal, `"`) {
			return "", parse.Errorf(at, "", "the format must not contain a double quote").Instead("add the quote with ||")
		}
		// The quotes also separate patterns that would otherwise form another one.
		format = format[len(literal):]
		if literal != "" || b.Len() > 0 {
			b.WriteString(`"` + literal + `"`)
		}
		specifier := format[:min(len(format), 2+Bit(strings.HasPrefix(format, "%-")))]
		if format != "" && strftimePatterns[specifier] == "" {
			return "", parse.Errorf(at, specifier, "is not a supported specifier").
				Instead("use %s", strings.Join(slices.Sorted(maps.Keys(strftimePatterns)), " "))
		}
		b.WriteString(strftimePatterns[specifier])
		format = format[len(specifier):]
	}
	return b.String(), nil
}
