package translate

import (
	"fmt"
	"strings"

	"github.com/weirflow/weir/beam/coder"
)

// String formats the plan, step by step.
func (p *Plan) String() string {
	var b strings.Builder
	for i, s := range p.Steps {
		fmt.Fprintf(&b, "%d %s %q", i+1, s.Kind, s.Name)
		if s.Exchange != Forward {
			fmt.Fprintf(&b, ", %s", s.Exchange)
		}
		if s.Duplicates {
			b.WriteString(", may repeat")
		}
		b.WriteByte('\n')
		for _, in := range s.Inputs {
			fmt.Fprintf(&b, "  from %s\n", p.describe(in))
		}
		if s.Stage != nil {
			p.stage(&b, s.Stage)
		}
		if s.Merge != nil {
			fmt.Fprintf(&b, "  merges windows in %s\n", s.Merge.Environment)
		}
		for _, out := range s.Outputs {
			fmt.Fprintf(&b, "  to %s\n", p.describe(out))
		}
	}
	return b.String()
}

func (p *Plan) stage(b *strings.Builder, s *Stage) {
	fmt.Fprintf(b, "  in %s\n", s.Environment)
	for _, t := range s.Transforms {
		fmt.Fprintf(b, "  - %q %s\n", t.Name, short(t.URN))
		for _, side := range s.Sides {
			if side.Transform == t.ID {
				fmt.Fprintf(b, "      side %s %s of %s\n", side.Local, short(side.Access), p.describe(side.Collection))
			}
		}
		for _, st := range s.States {
			if st.Transform == t.ID {
				fmt.Fprintf(b, "      state %s %s%s%s\n", st.Local, short(st.Protocol), optional(" by ", st.Key), optional(" of ", st.Value))
			}
		}
		for _, timer := range s.Timers {
			if timer.Transform == t.ID {
				fmt.Fprintf(b, "      timer %s %s\n", timer.Family, strings.ToLower(strings.ReplaceAll(timer.Domain.String(), "_", " ")))
			}
		}
	}
	var marks []string
	for _, m := range []struct {
		is   bool
		name string
	}{
		{s.Keyed, "keyed"}, {s.Bundle.Backed, "backed"}, {s.Splittable != "", "splittable"}, {s.Truncate != nil, "truncated on drain"}, {s.StableInput, "stable input"},
		{s.SortedInput, "sorted input"}, {s.Finalises, "finalises"},
	} {
		if m.is {
			marks = append(marks, m.name)
		}
	}
	if len(marks) > 0 {
		fmt.Fprintf(b, "  is %s\n", strings.Join(marks, ", "))
	}
}

// describe formats a collection with its coder and window function.
func (p *Plan) describe(id string) string {
	c := p.Collections[id]
	text := id + " " + c.Value.String() + " in " + short(c.Windowing.GetWindowFn().GetUrn())
	if !c.Bounded {
		text += ", unbounded"
	}
	return text
}

func optional(before string, c *coder.Coder) string {
	if c == nil {
		return ""
	}
	return before + c.String()
}

// short returns a URN without its common prefix and suffix.
func short(u string) string {
	for _, prefix := range []string{"beam:transform:", "beam:side_input:", "beam:user_state:", "beam:window_fn:"} {
		if rest, ok := strings.CutPrefix(u, prefix); ok {
			return strings.TrimSuffix(rest, ":v1")
		}
	}
	return u
}
