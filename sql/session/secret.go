package session

import (
	"os"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/weirflow/weir/connector"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/internal/base/lazyregexp"
	"github.com/weirflow/weir/obs/mask"
	"github.com/weirflow/weir/sql/parse"
)

// variable matches a reference to an environment variable in a table option.
var variable = lazyregexp.New(`\$\{([A-Za-z_][A-Za-z0-9_]*)\}`)

// option returns the value of a table option with its variables substituted. Variables keep passwords out of a script,
// which everyone who may see the job can read.
func (n *Session) option(o parse.Option) (value string, err error) {
	value = variable.ReplaceAllStringFunc(o.Value, func(named string) string {
		name := named[2 : len(named)-1]
		if n.Database != nil {
			value, failed := n.Database.Secret(name)
			n.substituted.add(value)
			if failed != nil {
				err = parse.Errorf(o.Place, o.Key, "cannot be read: %v", failed)
			}
			return value
		}
		value, set := os.LookupEnv(name)
		n.substituted.add(value)
		if !set {
			err = parse.Errorf(o.Place, o.Key, "names the variable %s, which is not set", name).Instead("set it with export %s=…", name)
		}
		return value
	})
	return value, err
}

// expand returns options with their variables substituted. The result must be neither stored nor shown.
func (n *Session) expand(options []parse.Option) (_ []parse.Option, err error) {
	options = slices.Clone(options)
	for i := 0; i < len(options) && err == nil; i++ {
		options[i].Value, err = n.option(options[i])
	}
	return options, err
}

// expandFiles is [Session.expand] for a reference to files. A path that a query spells out is not an option.
func (n *Session) expandFiles(t *parse.Table) (_ *parse.Table, err error) {
	expanded := *t
	expanded.Options, err = n.expand(t.Options)
	if err == nil && t.Declared {
		expanded.Path, err = n.option(parse.Option{Place: t.Place, Key: "path", Value: t.Path})
	}
	return &expanded, err
}

func hasVariable(o parse.Option) bool { return variable.MatchString(o.Value) }

// planningOptions decide how a table is planned, and are read before its connector is opened. planningWords are the
// values that matter to that, besides booleans and the names of connectors and columns.
var (
	planningOptions = []string{"connector", "type", "format", "value.format", "key.fields", "changelog-mode", archiveOption, "sink.partition-commit.trigger"}
	planningWords   = []string{"file", "filesystem", "jdbc", "csv", "json", "raw", "parquet", "orc", "avro", "xlsx", "avro-confluent", "upsert", "partition-time"}
)

// withPlanningOptions substitutes the variables in [planningOptions]. A database stores and shows the result, so a value
// that is not a known word, and may be a password, stays a variable.
func (n *Session) withPlanningOptions(t *parse.CreateTable) (*parse.CreateTable, error) {
	if !slices.ContainsFunc(t.Options, hasVariable) {
		return t, nil
	}
	isUnknown := func(word string) bool {
		word = strings.ToLower(strings.TrimSpace(word))
		_, isBool := connector.ParseBool(word)
		return !isBool && !slices.Contains(planningWords, word) && !format.IsChangelog(word) &&
			!slices.ContainsFunc(n.Drivers, func(d connector.Driver) bool { return d.Name == word }) &&
			!slices.ContainsFunc(t.Columns, func(c parse.ColumnDefinition) bool { return strings.EqualFold(c.Name, word) })
	}
	planned := *t
	planned.Options = slices.Clone(t.Options)
	for i, o := range t.Options {
		if !slices.Contains(planningOptions, o.Key) {
			continue
		}
		value, err := n.option(o)
		if err != nil {
			return nil, err
		} else if !slices.ContainsFunc(strings.Split(value, ";"), isUnknown) {
			planned.Options[i].Value = value
		}
	}
	return &planned, nil
}

// substituted holds the values that a session has substituted for variables, so that its messages can mask them.
// Only the goroutine that runs the statements may call add.
type substituted struct {
	values []string
	masks  atomic.Value // *mask.Set
}

func (s *substituted) add(value string) {
	if !slices.Contains(s.values, value) {
		s.values = append(s.values, value)
		s.masks.Store(mask.New(s.values...))
	}
}

func (s *substituted) set() *mask.Set {
	masks, _ := s.masks.Load().(*mask.Set) // nil masks nothing
	return masks
}

// maskIn replaces *err with an error whose message contains no substituted value.
func (s *substituted) maskIn(err *error) { *err = s.maskError(*err) }

// maskError masks an error, and keeps its structure unless a secret spans two of its parts.
func (s *substituted) maskError(err error) error {
	secrets := s.set()
	masked := secrets.Error(err)
	if err == nil || masked.Error() == err.Error() {
		return err
	}
	e := flow.Explain(err)
	e.Parts = slices.Clone(e.Parts)
	for i := range e.Parts {
		p := &e.Parts[i]
		for _, text := range []*string{&p.Text, &p.Remedy.Before, &p.Remedy.Option, &p.Remedy.After} {
			*text = secrets.String(*text)
		}
	}
	return flow.Quote(masked.Error(), e).Wrap(masked)
}
