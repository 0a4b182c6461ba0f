package main

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/internal/base/lazyregexp"
)

// project is what weir new writes. Its Go files end in .txt, as they belong to another module.
//
//go:embed project
var project embed.FS

const ourModule = "github.com/weirflow/weir"

// projectName is that of a folder, a program and a job at once.
var projectName = lazyregexp.New(`^[a-z][a-z0-9_-]{0,39}$`)

func newNewCmd() *cobra.Command {
	var module, checkout string
	cmd := &cobra.Command{
		Use:   "new DIR [flags]",
		Short: "Create a project: a pipeline with a test and sample data",
		Long: `New creates the directory DIR with a Go module that contains a working pipeline, its test, sample
data and a README. The program and its job are named after the directory.`,
		Example: `  weir new visits && cd visits && go run .
  weir new visits --module example.org/shop/visits`,
		Args: atMost(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) != 1 {
				return misuse("name one directory to create: weir new visits")
			}
			return newProject(cmd.Context(), args[0], module, checkout, cmd.ErrOrStderr())
		},
	}
	cmd.Flags().StringVar(&module, "module", "", "module `PATH` (default: the directory's name)")
	cmd.Flags().StringVar(&checkout, "checkout", "", "use the Weir source tree in `DIR` (default: the checkout that contains the current directory, or else this command's version)")
	return cmd
}

func newProject(ctx context.Context, dir, module, checkout string, stderr io.Writer) (err error) {
	dir, err = filepath.Abs(dir)
	if err != nil {
		return err
	}
	name := filepath.Base(dir)
	if !projectName.MatchString(name) {
		return misuse("%q is not a valid program and job name: use up to 40 lower-case letters, digits, - and _, starting with a letter", name)
	}
	if _, err := exec.LookPath("go"); err != nil {
		return misuse("the go command was not found: install Go from https://go.dev/dl")
	}
	entries, err := os.ReadDir(dir)
	existed := err == nil
	if len(entries) > 0 {
		return misuse("%s already exists and is not empty", dir)
	} else if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return misuse("%w", err)
	}
	if checkout == "" {
		checkout = checkoutHere()
	} else if checkout, err = filepath.Abs(checkout); err != nil || !isCheckout(checkout) {
		return misuse("--checkout: %s is not a Weir source tree", checkout)
	}
	if module == "" {
		module = name
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, removeProject(dir, existed))
		}
	}()
	if err := writeProject(dir, name); err != nil {
		return fmt.Errorf("writing the project: %w", err)
	}
	steps := [][]string{{"mod", "init", module}}
	if checkout != "" {
		// What the checkout was built with is known to be right.
		sums, err := os.ReadFile(filepath.Join(checkout, "go.sum"))
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, "go.sum"), sums, 0o666)
		}
		if err != nil {
			return fmt.Errorf("copying the checkout's go.sum: %w", err)
		}
		steps = append(steps, []string{"mod", "edit", "-require=" + ourModule + "@v0.0.0", "-replace=" + ourModule + "=" + checkout})
	} else {
		steps = append(steps, []string{"get", ourModule + "@" + releaseOf(readVersion())})
	}
	for _, args := range append(steps, []string{"get", "-t", "."}) {
		if err := goIn(ctx, dir, stderr, args...); err != nil {
			hint := ""
			if args[0] == "get" && checkout == "" {
				hint = "; if the module cannot be downloaded, use a local copy with --checkout DIR, " +
					"or a private Git mirror with GOPRIVATE (see docs/guide/install.md)"
			}
			return fmt.Errorf("go %s: %w; no project was created%s", strings.Join(args, " "), err, hint)
		}
	}
	fmt.Fprintf(stderr, "weir: %s is ready: cd %s && go run .\n", name, dir)
	return nil
}

// removeProject removes an incomplete project, so that the command can be repeated. The directory was empty if it existed,
// and is kept then: it may be the working directory.
func removeProject(dir string, existed bool) error {
	if !existed {
		return os.RemoveAll(dir)
	}
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		err = errors.Join(err, os.RemoveAll(filepath.Join(dir, e.Name())))
	}
	return err
}

// writeProject copies the project, with its name in the place of NAME.
func writeProject(dir, name string) error {
	return fs.WalkDir(project, "project", func(from string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		to := filepath.Join(dir, filepath.FromSlash(strings.TrimSuffix(strings.TrimPrefix(from, "project"), ".txt")))
		if e.IsDir() {
			return os.MkdirAll(to, 0o777)
		}
		text, err := project.ReadFile(from)
		if err != nil {
			return err
		}
		if path.Ext(from) == ".txt" {
			text = []byte(strings.ReplaceAll(string(text), "NAME", name))
		}
		return os.WriteFile(to, text, 0o666)
	})
}

// goIn runs the go command, whose messages are shown if it fails.
func goIn(ctx context.Context, dir string, stderr io.Writer, args ...string) error {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		_, _ = stderr.Write(out) // the error says the rest
	}
	return err
}

// releaseOf is the version to ask for: this one, if others can have it.
func releaseOf(v version) string {
	if strings.HasPrefix(v.Version, "v") && !strings.Contains(v.Version, "+") {
		return v.Version
	}
	return "latest"
}

// checkoutHere is the source of Weir that the user is in, "" if none.
func checkoutHere() string {
	cwd, err := os.Getwd()
	if err != nil {
		return ""
	}
	if root := moduleRoot(cwd); isCheckout(root) {
		return root
	}
	return ""
}

func isCheckout(dir string) bool {
	text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
	return err == nil && strings.HasPrefix(string(text), "module "+ourModule+"\n")
}
