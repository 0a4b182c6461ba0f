//go:build integration

package beam

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/weirflow/weir/internal/test/program"
)

// number is that of a variable, or the default.
func number(t *testing.T, name string, otherwise uint64) uint64 {
	s := os.Getenv(name)
	if s == "" {
		return otherwise
	}
	n, err := strconv.ParseUint(s, 10, 64)
	if err != nil {
		t.Fatalf("%s=%q: want a number", name, s)
	}
	return n
}

// each runs schedules with pipelines of Go's SDK, and of Python's where WEIR_BEAM_PYTHON is an interpreter that
// has it: as many as there are wanted, and most at most.
func each(t *testing.T, most uint64, draw func(seed uint64) schedule) {
	first, n := number(t, "WEIR_CHAOS_SEED", 1), min(most, number(t, "WEIR_CHAOS_BEAM", 1))
	weir := program.Path(t, "cmd/weir")
	all := []sdk{inGo(program.Path(t, "internal/test/system/chaos/beam/job"))}
	if python := os.Getenv("WEIR_BEAM_PYTHON"); python != "" {
		all = append(all, inPython(t, python))
	}
	for _, s := range all {
		for seed := first; seed < first+n; seed++ {
			t.Run(fmt.Sprintf("%s/seed=%d", s.name, seed), func(t *testing.T) {
				// It stays when something was found, which a directory of t does not.
				dir, err := os.MkdirTemp(os.Getenv("WEIR_CHAOS_KEEP"), "chaos-beam-") //nolint:usetesting // see above
				if err != nil {
					t.Fatal(err)
				}
				r := &run{schedule: draw(seed), sdk: s, dir: dir, rnd: rand.New(rand.NewPCG(seed, 2))}
				if (len(r.Lies) > 0 || r.Large > 0) && s.name != "go" {
					t.Skip("only the program in Go can do that")
				}
				r.test(t, weir)
			})
		}
	}
}

// only skips what is part of make chaos-beam, and of nothing else.
func only(t *testing.T) {
	if os.Getenv("WEIR_CHAOS_BEAM") == "" {
		t.Skip("it is part of make chaos-beam")
	}
}

// TestKills kills what runs a job.
func TestKills(t *testing.T) { each(t, math.MaxUint64, draw) }

// TestRescaled has a job end with a savepoint, and another go on from there with another parallelism.
func TestRescaled(t *testing.T) {
	each(t, math.MaxUint64, func(seed uint64) schedule {
		s := schedule{Seed: seed, Parallelism: 3, Before: 2}
		if seed%2 == 0 {
			s.Parallelism, s.Before = 1, 3
		}
		return s
	})
}

// TestLies has workers send what means nothing, and break off, on each of their streams.
func TestLies(t *testing.T) {
	only(t)
	each(t, 3, func(seed uint64) schedule {
		s := schedule{Seed: seed, Parallelism: 2}
		for _, what := range []string{"garbage", "break"} {
			for _, stream := range []string{"Control", "Data", "State"} {
				s.Lies = append(s.Lies, what+"-"+stream)
			}
		}
		rand.New(rand.NewPCG(seed, 3)).Shuffle(len(s.Lies), func(i, j int) { s.Lies[i], s.Lies[j] = s.Lies[j], s.Lies[i] })
		return s
	})
}

// TestLarge has an element of 64 MB go from worker to worker, by the network and by disk.
func TestLarge(t *testing.T) {
	only(t)
	for _, batch := range []bool{false, true} {
		each(t, 1, func(seed uint64) schedule {
			return schedule{Seed: seed, Parallelism: 2, Large: 64 << 20, Batch: batch}
		})
	}
}

// TestFrozen has a worker stand still, which only its silence tells of, and that takes a minute to believe.
func TestFrozen(t *testing.T) {
	only(t)
	each(t, 1, func(seed uint64) schedule {
		return schedule{Seed: seed, Parallelism: 2, Faults: []fault{{Victim: aFrozenWorker, At: time.Second}}}
	})
}

func inGo(program string) sdk {
	return sdk{name: "go", program: []string{program}, worker: program, flags: func(server, worker, wishes string, parallelism int) []string {
		return []string{"--endpoint=" + server, "--environment_type=PROCESS", fmt.Sprintf(`--environment_config={"command":%q,"env":{"CHAOS_WISHES":%q}}`, worker, wishes),
			// The worker's binary is there already; what is staged is not looked at.
			"--worker_binary=/dev/null", fmt.Sprint("--parallelism=", parallelism)}
	}}
}

// inPython has a script start workers, as a command has no arguments.
func inPython(t *testing.T, python string) sdk {
	t.Helper()
	job, err := filepath.Abs("job/job.py")
	if err != nil {
		t.Fatal(err)
	}
	worker := filepath.Join(t.TempDir(), "worker")
	if err := os.WriteFile(worker, fmt.Appendf(nil, "#!/bin/sh\nexec %s %s \"$@\"\n", python, job), 0o700); err != nil {
		t.Fatal(err)
	}
	return sdk{name: "python", program: []string{python, job}, worker: worker, flags: func(server, worker, _ string, parallelism int) []string {
		return []string{"--runner=PortableRunner", "--job_endpoint=" + server, "--environment_type=PROCESS", "--environment_option=process_command=" + worker,
			fmt.Sprint("--parallelism=", parallelism), "--streaming"}
	}}
}
