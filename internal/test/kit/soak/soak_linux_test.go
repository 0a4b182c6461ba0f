package soak

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/test/localcluster"
	"github.com/weirflow/weir/internal/test/program"
	"github.com/weirflow/weir/web/token"
)

// patience is how long a cluster may take to start, and a job to commit its next epoch.
const patience = 5 * time.Minute

// samples are so many in all, whatever the time.
const samples = 60

// kept is how many files stay in the folder after they were written.
const kept = 100

const job = "clickstream"

// TestSoak runs for WEIR_SOAK_TIME. `make soak` sets it.
func TestSoak(t *testing.T) {
	text := os.Getenv("WEIR_SOAK_TIME")
	if text == "" {
		t.Skip("it takes an hour: make soak")
	}
	lasts, err := time.ParseDuration(text)
	if err != nil || lasts <= 0 {
		t.Fatalf("WEIR_SOAK_TIME=%q: want a time such as 1h", text)
	}
	s := &soak{say: t.Logf, dir: t.TempDir(), load: Load{Clicks: 2000, Regulars: 10}}
	rows, err := s.run(t.Context(), lasts)
	if err != nil {
		t.Fatalf("%v\n%s", err, s.tail())
	}
	t.Logf("epochs %d to %d in %s\n%s", s.all[0].Epoch, s.all[len(s.all)-1].Epoch, lasts, Table(rows))
	for _, r := range rows {
		if r.Rises() {
			t.Errorf("%s: %.1f early, %.1f late, and %.1f at most: something grows with the age of the job", r.Name, r.Early, r.Late, r.Most)
		}
	}
}

// soak is one run.
type soak struct {
	say     func(format string, args ...any)
	dir     string
	load    Load
	c       *localcluster.Cluster
	minutes int // that were written
	all     []Sample
}

// limits has the log of what the job prints reach its bound early.
func limits(_ int, c map[string]any) { c["limits"] = map[string]any{"executor_log": "2MB"} }

func (s *soak) input() string { return filepath.Join(s.dir, "clicks") }
func (s *soak) state() string { return filepath.Join(s.dir, "state") }

func (s *soak) run(ctx context.Context, lasts time.Duration) (rows []Row, err error) {
	weir, err := program.Build(ctx, s.dir, "cmd/weir")
	if err != nil {
		return nil, err
	}
	example, err := program.Build(ctx, s.dir, "examples/clickstream")
	if err != nil {
		return nil, err
	}
	starting, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	if s.c, err = localcluster.Start(starting, localcluster.Options{Binary: weir, Dir: filepath.Join(s.dir, "cluster"), Workers: 1, Configure: limits}); err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, s.c.Close()) }()
	if err := os.Mkdir(s.input(), 0o777); err != nil {
		return nil, err
	}
	if err := s.write(); err != nil {
		return nil, err
	}
	if _, err := s.c.Run(starting, "submit", example, "--job", job, "--parallelism", "2", "--state", s.state(),
		"--", "--input", s.input(), "--watch", "--output", filepath.Join(s.dir, "results")); err != nil {
		return nil, err
	}
	if err := s.watch(ctx, lasts); err != nil {
		return nil, err
	}
	return Judge(s.all)
}

// watch feeds the job, a file for each epoch, and measures it.
func (s *soak) watch(ctx context.Context, lasts time.Duration) error {
	tick := time.NewTicker(250 * time.Millisecond)
	defer tick.Stop()
	late := time.NewTimer(patience)
	defer late.Stop()
	var epoch uint64
	var began, next time.Time
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-late.C:
			return fmt.Errorf("soak: for %s there was no epoch after %d", patience, epoch)
		case <-tick.C:
		}
		j, err := s.c.Client(token.Read).Job(ctx, job, client.Wait{})
		if err != nil {
			return err
		}
		if j.Status.Ended() || j.Restarts > 0 {
			return fmt.Errorf("soak: the job is %s, and was started again %d times: %s", j.Status, j.Restarts, j.Reason)
		}
		if j.Epoch == epoch {
			continue
		}
		late.Reset(patience)
		for ; epoch < j.Epoch; epoch++ {
			if err := s.write(); err != nil {
				return err
			}
		}
		now := time.Now()
		if began.IsZero() {
			began, next = now, now
		}
		if now.Before(next) {
			continue
		}
		next = next.Add(lasts / samples)
		if err := s.sample(j); err != nil {
			return err
		}
		if now.Sub(began) >= lasts {
			return nil
		}
	}
}

// write adds a minute of clicks to the folder, and takes away one that was read long ago.
func (s *soak) write() error {
	path := func(minute int) string { return filepath.Join(s.input(), fmt.Sprintf("%06d.jsonl", minute)) }
	whole := path(s.minutes)
	f, err := os.Create(whole + ".tmp")
	if err != nil {
		return err
	}
	w := bufio.NewWriter(f)
	err = errors.Join(s.load.Write(w, s.minutes), w.Flush(), f.Close())
	if err == nil {
		err = os.Rename(whole+".tmp", whole)
	}
	if err == nil && s.minutes >= kept {
		err = os.Remove(path(s.minutes - kept))
	}
	s.minutes++
	return err
}

// sample measures all processes of the cluster, and what it has on disk.
func (s *soak) sample(j api.JobInfo) error {
	now := Sample{Epoch: j.Epoch}
	agents := map[int]bool{}
	for _, n := range s.c.Nodes() {
		agents[n.PID()] = true
	}
	for pid := range s.c.Processes() {
		of := &now.Job
		if agents[pid] {
			of = &now.Agents
		}
		if err := of.add(pid); err != nil {
			return err
		}
	}
	var err1, err2 error
	now.Checkpoints, err1 = sizeOf(s.state())
	now.Data, err2 = sizeOf(s.c.Dir())
	s.all = append(s.all, now)
	if len(s.all)%(samples/6) == 1 {
		s.say("epoch %d: the job has used %s of CPU, and has %d MB and %d files open", now.Epoch, now.Job.CPU, now.Job.Memory>>20, now.Job.Files)
	}
	return errors.Join(err1, err2)
}

// hertz is the unit in which Linux tells CPU time.
const hertz = 100

// add adds what a process uses, as the kernel tells it.
func (u *Usage) add(pid int) error {
	proc := filepath.Join("/proc", strconv.Itoa(pid))
	stat, err := os.ReadFile(filepath.Join(proc, "stat"))
	if err != nil {
		return err
	}
	// The name of the program, in brackets, may hold anything.
	fields := strings.Fields(string(stat[strings.LastIndexByte(string(stat), ')')+1:]))
	for _, f := range fields[11:13] { // in the program, and in the kernel for it
		n, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return fmt.Errorf("soak: %s/stat: %w", proc, err)
		}
		u.CPU += time.Duration(n) * time.Second / hertz
	}
	status, err := os.ReadFile(filepath.Join(proc, "status"))
	if err != nil {
		return err
	}
	_, anon, _ := strings.Cut(string(status), "\nRssAnon:")
	var kb int64
	if _, err := fmt.Sscan(anon, &kb); err != nil {
		return fmt.Errorf("soak: %s/status: %w", proc, err)
	}
	u.Memory += kb << 10
	open, err := os.ReadDir(filepath.Join(proc, "fd"))
	u.Files += len(open)
	return err
}

// sizeOf is how many bytes the files below dir have, but for programs, which are large and stay as
// they are. Files come and go meanwhile.
func sizeOf(dir string) (size int64, err error) {
	err = filepath.WalkDir(dir, func(_ string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && d.Name() == "programs" {
			return fs.SkipDir
		}
		if err == nil && d.Type().IsRegular() {
			var i fs.FileInfo
			if i, err = d.Info(); err == nil {
				size += i.Size()
			}
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
	return size, err
}

// tail is what the agents have said last.
func (s *soak) tail() string {
	var b strings.Builder
	if s.c != nil {
		for _, n := range s.c.Nodes() {
			fmt.Fprintf(&b, "%s:\n%s\n", n.Name, n.Tail(20))
		}
	}
	return b.String()
}
