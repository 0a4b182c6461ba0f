package session

import (
	"github.com/weirflow/weir/sql/function"
	"github.com/weirflow/weir/sql/parse"
)

// The compiler's packages are internal. This file has what a command line or an editor needs of them.

// Statement is a parsed SQL statement.
type Statement = parse.Statement

// Describe is a DESCRIBE statement.
type Describe = parse.Describe

// Error is an error at a position in SQL text.
type Error = parse.Error

// Position is a line and a column in SQL text.
type Position = parse.Place

// MaxSize is the greatest size of SQL text, in bytes.
const MaxSize = parse.MaxSize

// Parse parses statements that are separated by semicolons.
func Parse(text string) ([]Statement, error) { return parse.Parse(text) }

// Complete reports whether text ends with a complete statement, including its semicolon.
func Complete(text string) bool { return parse.Ended(text) }

// Keywords returns the keywords of the dialect.
func Keywords() []string { return parse.Keywords() }

// Functions returns the sorted names of all built-in functions.
func Functions() []string { return function.Names() }

// ReservedFunction reports whether a user-defined function must not have a name.
func ReservedFunction(name string) bool { return !function.Overridable(name) }
