//go:build unix

package run

import (
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
)

func TestPrestartedProgramWaitsBeforeMain(t *testing.T) {
	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.list=^$")
	cmd.Env = append(os.Environ(), api.PrestartEnv+"=1")
	input, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Run() }()
	select {
	case err := <-exited:
		t.Fatalf("main ran without a configuration: %v", err)
	case <-time.After(300 * time.Millisecond):
	}
	if _, err := input.Write([]byte("{}\n")); err != nil {
		t.Fatal(err)
	}
	if err := <-exited; err != nil {
		t.Fatal(err)
	}
}
