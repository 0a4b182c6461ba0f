package run

import (
	"flag"
	"fmt"
	"slices"
	"strings"
)

// Arguments declares that the program reads positional arguments (flag.Args), and sets how the help shows them:
// run.Arguments("FILE..."). A program that receives positional arguments without this declaration warns that they may
// be ignored. Call it before Main.
func Arguments(usage string) { arguments = usage }

// arguments is what Arguments was told: it is of the process, as the flags are.
var arguments string

// words are those of a command line from the first one on that belongs to no flag. Package flag reads no flag
// behind it, and says nothing: what the user has set there would be lost.
type words struct {
	fs     *flag.FlagSet
	before string   // the word in front of them
	rest   []string // none if the user has put -- there, which says that they are meant
}

func leftWords(fs *flag.FlagSet, args []string) words {
	w := words{fs: fs, rest: fs.Args()}
	if at := len(args) - len(w.rest); at > 0 {
		w.before = args[at-1]
	}
	if w.before == "--" {
		w.rest = nil
	}
	return w
}

// value refuses the value of a switch that stands apart from it. No program has a use for such a word.
func (w words) value() error {
	if len(w.rest) == 0 {
		return nil
	}
	word := w.rest[0]
	if f := w.flag(w.before); f != nil && isSwitch(f) && (strings.EqualFold(word, "true") || strings.EqualFold(word, "false")) {
		return fmt.Errorf("%q is a positional argument, so the flags after it would be ignored: write %s=%s", word, dashed(f.Name), strings.ToLower(word))
	}
	return nil
}

// check is for when the pipeline has been built: the program may have read the words by then, and have parsed the
// flags among them with the flag set. Else it refuses words with flags among them, and returns
// what is to be said of others: nobody can know whether the program reads them.
func (w words) check() (remark string, err error) {
	if len(w.rest) == 0 || !slices.Equal(w.fs.Args(), w.rest) {
		return "", nil
	}
	for _, word := range w.rest[1:] {
		if word == "--" {
			break
		}
		if f := w.flag(word); f != nil {
			return "", fmt.Errorf("%s follows the positional argument %q and would be ignored: put flags first (or put -- before %[2]q if the program reads the remaining arguments itself)",
				dashed(f.Name), w.rest[0])
		}
	}
	if arguments != "" {
		return "", nil
	}
	return fmt.Sprintf("%q is a positional argument: it is ignored unless the program reads its arguments itself", w.rest[0]), nil
}

// flag is the one that a word sets, nil if it is none.
func (w words) flag(word string) *flag.Flag {
	name, ok := strings.CutPrefix(word, "-")
	if !ok {
		return nil
	}
	name, _, _ = strings.Cut(strings.TrimPrefix(name, "-"), "=")
	return w.fs.Lookup(name)
}

// isSwitch reports whether a flag takes no value from the word behind it.
func isSwitch(f *flag.Flag) bool {
	b, ok := f.Value.(interface{ IsBoolFlag() bool })
	return ok && b.IsBoolFlag()
}
