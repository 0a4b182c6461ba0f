package run

import (
	"flag"
	"strings"
	"testing"

	"github.com/weirflow/weir/connector/blackhole"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/sdk"
)

// TestWords: what the command line says behind a word that belongs to no flag is not lost in silence, and programs
// that read their arguments get them as ever.
func TestWords(t *testing.T) {
	type cl struct {
		fs     *flag.FlagSet
		output *string
	}
	ignores := func(cl) {}
	for _, c := range []struct {
		args   string
		build  func(cl)
		err    string // a part of it
		remark bool
	}{
		{args: "--watch --output x"},
		{args: "--watch=true --output true"},
		{args: "--watch true --output x", err: `"true" is a positional argument, so the flags after it would be ignored: write --watch=true`},
		{args: "-watch FALSE", err: "write --watch=false"},
		{args: "in --output x", err: `--output follows the positional argument "in"`},
		{args: "in out -output=x", err: `--output follows the positional argument "in"`},
		{args: "in --parallelism 2", err: `--parallelism follows the positional argument "in"`},
		{args: "in out", remark: true},
		{args: "--output true false", remark: true},
		{args: "in -5 --unknown", remark: true},
		{args: "-- in --output x"},
		{args: "in -- --output x", remark: true},
		{args: "--watch -- true"},
		{args: "in --output x", build: func(c cl) { // a program that takes flags anywhere
			if err := c.fs.Parse(c.fs.Args()[1:]); err != nil || *c.output != "x" {
				t.Errorf("%v, output %q", err, *c.output)
			}
		}},
	} {
		fs := flag.NewFlagSet("p", flag.ContinueOnError)
		fs.Bool("watch", false, "")
		m := &program{job: "p", fs: fs, args: strings.Fields(c.args), lookup: func(string) (string, bool) { return "", false }, restore: func() {}}
		var said strings.Builder
		m.screen = newScreen(&said)
		parts := cl{fs, fs.String("output", "", "")}
		if c.build == nil {
			c.build = ignores
		}
		m.build = func(p *sdk.Pipeline) error {
			c.build(parts)
			sdk.Write(sdk.Read(p, slice.Of(1)), blackhole.New[int]())
			return nil
		}
		err := m.read()
		if err == nil {
			_, err = m.pipeline()
		}
		if (err == nil) != (c.err == "") || err != nil && !strings.Contains(err.Error(), c.err) {
			t.Errorf("%s: got %v, want %q", c.args, err, c.err)
		}
		if remarked := strings.Contains(said.String(), "is a positional argument: it is ignored unless"); remarked != c.remark {
			t.Errorf("%s: it was said: %q", c.args, said.String())
		}
	}
}

// TestUsageExamples: what a program's help shows can be typed as it stands.
func TestUsageExamples(t *testing.T) {
	fs := flag.NewFlagSet("p", flag.ContinueOnError)
	if err := new(Flags).Register(fs, nil); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	usage(&b, "prog", "p", fs)
	_, examples, _ := strings.Cut(b.String(), "\nexamples:\n")
	examples, _, _ = strings.Cut(examples, "\n\n")
	seen := 0
	for line := range strings.SplitSeq(examples, "\n") {
		command, _, _ := strings.Cut(strings.TrimSpace(line), "   ") // what it does comes behind
		_, args, ok := strings.Cut(command+" ", "prog ")
		if !ok {
			t.Errorf("%q does not call the program", line)
		}
		seen++
		if err := fs.Parse(strings.Fields(args)); err != nil || fs.NArg() > 0 {
			t.Errorf("%s: %v, ignored %q", command, err, fs.Args())
		}
	}
	if seen < 5 {
		t.Errorf("only %d examples were found", seen)
	}
}
