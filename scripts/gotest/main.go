// Command gotest runs go test, and prints a line for each package, the output of the tests that fail, and a summary.
//
//	gotest [FLAG...] PACKAGE...   the arguments are those of go test; packages begin with ./ or the module's path
//	gotest report DIR SKIPS       summarise all runs whose WEIR_TEST_RESULTS was DIR
//
// The report lists the slowest packages and tests. It fails for a test that was skipped in every run, unless the file
// SKIPS names the test with a reason.
package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
)

const module = "github.com/weirflow/weir/"

func main() {
	var err error
	if args := os.Args[1:]; len(args) == 3 && args[0] == "report" {
		err = report(os.Stdout, args[1], args[2])
	} else {
		err = test(args)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "gotest:", err)
		os.Exit(1)
	}
}

func test(args []string) error {
	// The compiler and the linker are faster if they collect their garbage less often. make lint runs vet.
	cmd := exec.Command("go", append([]string{"test", "-json", "-vet=off", "-toolexec", "env GOGC=400"}, args...)...)
	cmd.Stderr = os.Stderr
	events, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	if err := cmd.Start(); err != nil {
		return err
	}
	p := printer{out: os.Stdout}
	for _, arg := range args {
		if strings.HasPrefix(arg, "./") || strings.HasPrefix(arg, module) {
			p.packages++
		}
	}
	err = p.read(events)
	_, _ = io.Copy(os.Stdout, events) // After an error, the rest is text.
	err = errors.Join(err, cmd.Wait(), save(os.Getenv("WEIR_TEST_RESULTS"), p.results))
	if p.packages > 1 || err != nil {
		summarise(os.Stdout, p.results)
	}
	return err
}

// save adds the results to dir, if there is one.
func save(dir string, results []result) error {
	if dir == "" {
		return nil
	}
	f, err := os.CreateTemp(dir, "*.json")
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(results), f.Close())
}
