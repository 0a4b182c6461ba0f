package physical

import (
	"strings"

	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// The scans of CDC tables that name the same replication slot, or the same shared source, on one server are read by one source.
// The first of them in the plan gives that source its state id; the ids of the others hold no state.

// sharedIdentity finds the option in the identity of such a scan.
var sharedIdentity = lazyregexp.New(`^(?:postgres|mysql)-cdc(?: .*?)? (slot|shared-source)='([^']*)'`)

// SharedSource names the source that a scan shares with all scans that return the same name. It is "" for other operators.
func (o *Operator) SharedSource() string {
	if m := sharedIdentity.FindStringSubmatch(o.Identity); m != nil && o.Kind == TableScan {
		return m[1] + " " + m[2] + " " + strings.Join(o.Servers, ",")
	}
	return ""
}

// SharedOption returns the table option from which [Operator.SharedSource] derives.
func (o *Operator) SharedOption() string {
	option, _, _ := strings.Cut(o.SharedSource(), " ")
	return "'" + option + "'"
}

// SharedSources returns the scans of each shared source, in the order of the plan.
func (p *Plan) SharedSources() map[string][]*Operator {
	all := map[string][]*Operator{}
	for _, o := range p.Operators {
		if name := o.SharedSource(); name != "" {
			all[name] = append(all[name], o)
		}
	}
	return all
}
