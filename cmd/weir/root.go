package main

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// commandGroups are the subcommands, in the order in which help lists them.
var commandGroups = []struct {
	title    string
	commands []func() *cobra.Command
}{
	{"Get started:", []func() *cobra.Command{newDevCmd, newSQLCmd, newUICmd}},
	{"Store streams:", []func() *cobra.Command{newStreamCmd}},
	{"Compute with jobs:", []func() *cobra.Command{newNewCmd, newRunCmd, newGraphCmd, newSubmitCmd, newJobsCmd, newJobCmd, newScheduleCmd,
		newCheckpointCmd, newSavepointCmd, newStateCmd, newBeamCmd}},
	{"Serve views:", []func() *cobra.Command{newViewsCmd}},
	{"Operate a cluster:", []func() *cobra.Command{newAgentCmd, newConfigCmd, newNodeCmd, newStorageCmd, newMembersCmd, newGossipCmd, newContextCmd,
		newBackupCmd, newTLSCmd, newTokenCmd, newAuditCmd}},
}

func newRootCmd() *cobra.Command {
	root := &cobra.Command{
		Use:   "weir",
		Short: "Store streams, compute over them, and serve the results",
		Long: `Weir has three parts, which work together or alone:

  Stream storage        keeps streams of records, and serves them to Kafka clients.
  Jobs                  process streams and batches with SQL, Go or Apache Beam, in this process or on a cluster.
  A streaming database  keeps materialized views up to date, and serves them to PostgreSQL clients.

weir dev starts all three on this machine, with a web UI. weir sql also works without a server.`,
		Example: `  weir dev
  weir sql -e "SELECT page, count(*) FROM 'clicks/*.jsonl' GROUP BY page"
  weir stream produce clicks clicks.jsonl
  weir sql --database weir -e "CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM orders"
  weir run ./examples/wordcount -- --input ./texts --output ./counts
  weir graph ./examples/wordcount`,
		DisableFlagsInUseLine: true,

		SilenceErrors: true, // main prints them
		SilenceUsage:  true, // an error is one line
		Args:          cobra.ArbitraryArgs,

		PersistentPreRun: useClusterStorage,
	}
	// Cobra would make the flag, and print it by a template. With one, the linker keeps all methods of all types.
	version := root.Flags().BoolP("version", "v", false, "print the version of weir")
	root.RunE = func(cmd *cobra.Command, args []string) error {
		if *version {
			fmt.Fprintln(cmd.OutOrStdout(), readVersion())
			return nil
		}
		return unknown(cmd, args)
	}
	cobra.EnableCommandSorting = false
	root.SuggestionsMinimumDistance = 2
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		hint := ""
		if takesProgram(cmd) {
			hint = "flags of the pipeline's program come after --; "
		}
		return misuse("%w (%s%s --help lists the flags)", err, hint, cmd.CommandPath())
	})
	for _, group := range commandGroups {
		root.AddGroup(&cobra.Group{ID: group.title, Title: group.title})
		for _, newCmd := range group.commands {
			c := newCmd()
			c.GroupID = group.title
			root.AddCommand(c)
		}
	}
	root.AddCommand(newBenchCmd(), newVersionCmd())
	addOutputAliases(root)
	root.InitDefaultCompletionCmd()
	for _, c := range root.Commands() {
		if c.Name() == "completion" {
			c.Args = cobra.ArbitraryArgs
			c.RunE = unknownBelow
			for _, shell := range c.Commands() {
				shell.Args = atMost(0)
			}
		}
	}
	return root
}

// takesProgram reports whether a command passes the arguments after -- to a program.
func takesProgram(cmd *cobra.Command) bool {
	return cmd.CommandPath() == "weir run" || cmd.CommandPath() == "weir graph" || cmd.Name() == "submit"
}

// addOutputAliases makes --output a second name of --format, except where it names a file or is probably a program's flag.
func addOutputAliases(cmd *cobra.Command) {
	if fs := cmd.Flags(); fs.Lookup("format") != nil && fs.Lookup("output") == nil && !takesProgram(cmd) {
		addAlias(fs, "format", "output")
	}
	for _, sub := range cmd.Commands() {
		addOutputAliases(sub)
	}
}

// unknown runs when no subcommand was found: without arguments that is a call for
// help.
func unknown(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return cmd.Help()
	}
	if near := cmd.SuggestionsFor(args[0]); len(near) > 0 {
		return misuse("unknown command %q: did you mean %q?", args[0], strings.Join(near, `" or "`))
	}
	return misuse("unknown command %q (weir --help lists the commands)", args[0])
}

// program splits the arguments of a command into the program that it is about and
// that program's own arguments.
func program(cmd *cobra.Command, args []string) (target string, own []string, err error) {
	before := args
	if at := cmd.ArgsLenAtDash(); at >= 0 {
		before, own = args[:at], args[at:]
	}
	switch len(before) {
	case 1:
		return before[0], own, nil
	case 0:
		return "", nil, misuse("name a Go package, a .go file or a program: %s ./examples/wordcount", cmd.CommandPath())
	}
	if hint := switchHint(cmd, before[1]); hint != "" {
		return "", nil, misuse("expected one program, but also got %q: %s", before[1], hint)
	}
	return "", nil, misuse("expected one program, but also got %q: arguments of the program come after --", before[1])
}

// tooMuch refuses a word for which the command has no use.
func tooMuch(cmd *cobra.Command, word string) error {
	if hint := switchHint(cmd, word); hint != "" {
		return misuse("unexpected argument %q: %s", word, hint)
	}
	return misuse("unexpected argument %q (%s --help)", word, cmd.CommandPath())
}

// switchHint says what to write where a word is the value of a switch that stands apart from it, "" where it is none.
func switchHint(cmd *cobra.Command, word string) string {
	if word != "true" && word != "false" {
		return ""
	}
	var given []string
	cmd.Flags().Visit(func(f *pflag.Flag) {
		if f.NoOptDefVal == "true" {
			given = append(given, "--"+f.Name+"="+word)
		}
	})
	if len(given) == 0 {
		return ""
	}
	return "write " + strings.Join(given, " or ")
}

// oneOf checks the value of a flag such as -o.
func oneOf(flag, value string, allowed ...string) error {
	for _, a := range allowed {
		if value == a {
			return nil
		}
	}
	return misuse("%s %s: it must be one of %s", flag, value, strings.Join(allowed, ", "))
}
