package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/sdk/run"
)

// shellWord matches the words of a command, including quoted ones with spaces. An unquoted semicolon is a word.
var shellWord = regexp.MustCompile(`(?:"[^"]*"|'[^']*'|[^\s"';])+|;`)

// TestExamples: what help shows can be typed as it stands: commands, flags and numbers of arguments are
// those that there are, the programs' own too.
func TestExamples(t *testing.T) {
	seen := 0
	var look func(of *cobra.Command)
	look = func(of *cobra.Command) {
		for line := range strings.Lines(strings.ReplaceAll(of.Example, "\\\n", " ")) {
			for command := range strings.SplitSeq(line, "&&") {
				if _, words, ok := strings.Cut(" "+strings.TrimSpace(command), " weir "); ok {
					seen++
					if err := parses(shellWord.FindAllString(words, -1)); err != nil {
						t.Errorf("%s --help shows: %s\n%v", of.CommandPath(), strings.TrimSpace(line), err)
					}
				}
			}
		}
		for _, c := range of.Commands() {
			look(c)
		}
	}
	look(newRootCmd())
	if seen < 50 {
		t.Errorf("only %d examples were found", seen)
	}
}

// parses runs nothing.
func parses(words []string) error {
	for i, w := range words {
		if w == "|" || w == ">" || w == ";" {
			words = words[:i]
			break
		}
	}
	c, rest, err := newRootCmd().Find(words)
	if err != nil {
		return err
	}
	if err := c.ParseFlags(rest); err != nil {
		return err
	}
	args := c.Flags().Args()
	if at := c.ArgsLenAtDash(); at > 0 && (c.Name() == "run" || c.Name() == "graph" || c.Name() == "submit") {
		if err := programParses(args[0], args[at:]); err != nil {
			return err
		}
	}
	if any := c.ValidateArgs([]string{"a", "b", "c"}) == nil; any && c.HasSubCommands() && len(args) > 0 {
		return unknownBelow(c, args)
	}
	return c.ValidateArgs(args)
}

// programFlag finds where a program makes a flag.
var programFlag = regexp.MustCompile(`flag\.(\w+?)(?:Var)?\((?:&[\w.]+, )?"([\w-]+)"`)

// programParses reports whether the program of an example takes arguments. It reads the program's text: to build
// it would take a minute.
func programParses(program string, args []string) error {
	files, err := filepath.Glob(filepath.Join("../../examples", path.Base(program), "*.go"))
	if err != nil || len(files) == 0 {
		return fmt.Errorf("there is no example %s: %w", program, err)
	}
	fs := flag.NewFlagSet(program, flag.ContinueOnError)
	fs.SetOutput(io.Discard)
	for _, f := range files {
		text, err := os.ReadFile(f)
		if err != nil {
			return err
		}
		for _, m := range programFlag.FindAllStringSubmatch(string(text), -1) {
			if m[1] == "Bool" {
				fs.Bool(m[2], false, "")
			} else {
				fs.String(m[2], "", "")
			}
		}
	}
	if err := new(run.Flags).Register(fs, nil); err != nil {
		return err
	}
	if err := fs.Parse(args); err != nil && !errors.Is(err, flag.ErrHelp) {
		return err
	}
	if fs.NArg() > 0 {
		return fmt.Errorf("%s ignores %q", program, fs.Args())
	}
	return nil
}
