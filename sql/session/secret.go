package session

import (
	"os"
	"regexp"
	"slices"
	"sync/atomic"

	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/obs/mask"
	"github.com/weirflow/weir/sql/parse"
)

// variable matches a reference to an environment variable in a table option.
var variable = regexp.MustCompile(`\$\{([A-Za-z_][A-Za-z0-9_]*)\}`)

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
