package session

import (
	"cmp"
	"os"
	"regexp"
	"slices"
	"sync/atomic"

	"github.com/weirflow/weir/obs/mask"
	"github.com/weirflow/weir/sql/internal/parse"
)

// variable is how an option names one of the environment.
var variable = regexp.MustCompile(`\$\{([A-Za-z_][A-Za-z0-9_]*)\}`)

// option is the value of an option, with those of the variables that it names: a text is seen by all who may see its job, and a password need not stand in it.
func (n *Session) option(o parse.Option) (value string, err error) {
	value = variable.ReplaceAllStringFunc(o.Value, func(named string) string {
		name := named[2 : len(named)-1]
		value, set := os.LookupEnv(name)
		n.substituted.add(value)
		if n.secrets != nil {
			n.secrets[name] = name
			return cmp.Or(value, name) // only for planning, and fit to stand in a URL
		}
		if !set {
			err = parse.Errorf(o.Place, o.Key, "names the variable %s, which is not set", name).Instead("run export %s=… before", name)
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
func (s *substituted) maskIn(err *error) { *err = s.set().Error(*err) }
