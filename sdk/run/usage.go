package run

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"slices"
	"strings"
)

// usage writes the help text: the program's own flags first, then the engine's.
func usage(w io.Writer, program, job string, fs *flag.FlagSet) {
	var own, engine []*flag.Flag
	byName := map[string]*flag.Flag{}
	fs.VisitAll(func(f *flag.Flag) {
		if _, ok := f.Value.(*setting); ok {
			byName[f.Name] = f
		} else {
			own = append(own, f)
		}
	})
	// The engine's flags keep the order in which they are best read.
	for _, s := range new(Flags).settings() {
		if f := cmp.Or(byName[s.name], byName[s.alias]); f != nil {
			engine = append(engine, f)
		}
	}
	var b strings.Builder
	fmt.Fprintf(&b, "%s runs the pipeline %q in this process, until the end of its input or Ctrl-C.\n\n", program, job)
	fmt.Fprintf(&b, "usage: %s\n", strings.TrimSpace(program+" [flags] "+arguments))
	if len(own) > 0 {
		b.WriteString("\nflags of the pipeline:\n")
		list(&b, own)
	}
	b.WriteString("\nflags of the engine (the environment variable sets the default):\n")
	list(&b, engine)
	fmt.Fprintf(&b, `
examples:
  %[1]s --parallelism 1             one subtask per operator, for debugging
  %[1]s --quiet -o json             for scripts: one JSON object at the end
  %[1]s --checkpoint-interval 10s   take checkpoints less often
  %[1]s --state ./state             resume after failures and restarts
  weir graph %[1]s                  show the execution plan

Ctrl-C (or SIGTERM) stops the sources; the records already read are processed and committed.
With --state it takes a checkpoint instead, and the same command resumes from it (--on-stop).
A second Ctrl-C cancels the job immediately.

exit code: 0 finished, 1 failed, 2 invalid flags or an invalid pipeline, 130 stopped
`, program)
	io.WriteString(w, b.String())
}

// list writes flags with their texts in a column.
func list(b *strings.Builder, flags []*flag.Flag) {
	const column = 28
	for _, f := range flags {
		arg, text := flag.UnquoteUsage(f)
		s, engine := f.Value.(*setting)
		if engine && s.toggle {
			arg = ""
		}
		if !engine && !slices.Contains([]string{"", "0", "false", "0s"}, f.DefValue) {
			text += " (default " + f.DefValue + ")"
		}
		head := "  " + dashed(f.Name)
		if arg != "" {
			head += " " + arg
		}
		if len(head) < column {
			head += strings.Repeat(" ", column-len(head))
		} else {
			head += "\n" + strings.Repeat(" ", column)
		}
		b.WriteString(head)
		b.WriteString(fold(text, 100-column, "\n"+strings.Repeat(" ", column)))
		b.WriteString("\n")
	}
}

// fold breaks a text into lines of at most width, where words allow.
func fold(text string, width int, newline string) string {
	var b strings.Builder
	n := 0
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
		case n+1+len(word) > width:
			b.WriteString(newline)
			n = 0
		default:
			b.WriteByte(' ')
			n++
		}
		b.WriteString(word)
		n += len(word)
	}
	return b.String()
}
