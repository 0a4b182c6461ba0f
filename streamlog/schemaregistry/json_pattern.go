package schemaregistry

import (
	"errors"
	"regexp"
	"regexp/syntax"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// pattern is a regular expression of a JSON Schema, whose syntax is that of ECMA-262.
type pattern struct {
	source string
	// compiled is nil if the expression needs backtracking, with which one record could stall the broker.
	compiled *regexp.Regexp
}

func (p pattern) String() string { return p.source }

func (p pattern) MatchString(s string) bool { return p.compiled != nil && p.compiled.MatchString(s) }

// escape finds escape sequences from the left, so that it does not mistake \\u0041 for \u0041.
var escape = lazyregexp.New(`\\(u[0-9A-Fa-f]{4}|.)`)

// backtracking has the errors that lookaround, backreferences and large repetition counts cause.
var backtracking = []syntax.ErrorCode{syntax.ErrInvalidPerlOp, syntax.ErrInvalidNamedCapture, syntax.ErrInvalidEscape, syntax.ErrInvalidRepeatSize}

func compilePattern(source string) (pattern, error) {
	compiled, err := regexp.Compile(escape.ReplaceAllStringFunc(source, func(e string) string {
		if len(e) == len(`\u0041`) {
			return `\x{` + e[2:] + `}`
		}
		return e
	}))
	if e, ok := errors.AsType[*syntax.Error](err); ok && slices.Contains(backtracking, e.Code) {
		err = nil
	}
	return pattern{source, compiled}, err
}

// regexpEngine accepts the patterns that only clients can evaluate, and calls unsupported for each.
func regexpEngine(unsupported func(source string)) jsonschema.RegexpEngine {
	return func(source string) (jsonschema.Regexp, error) {
		p, err := compilePattern(source)
		if err == nil && p.compiled == nil {
			unsupported(source)
		}
		return p, err
	}
}
