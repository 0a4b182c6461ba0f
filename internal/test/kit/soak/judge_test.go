package soak

import (
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

// steady is an hour of a job whose epochs all cost the same, but for noise and for a window that
// fills and is emptied.
func steady() []Sample {
	r := rand.New(rand.NewPCG(1, 2))
	all := make([]Sample, 61)
	var job, agents time.Duration
	for i := range all {
		job += time.Duration(60*(90+r.IntN(20))) * time.Millisecond
		agents += time.Duration(60*(5+r.IntN(2))) * time.Millisecond
		all[i] = Sample{Epoch: uint64(10 + 60*i), Checkpoints: int64(4+r.IntN(2)) << 20, Data: int64(10+r.IntN(2)) << 20,
			Job:    Usage{CPU: job, Memory: int64(150+20*(i%5)+r.IntN(20)) << 20, Files: 60 + r.IntN(5)},
			Agents: Usage{CPU: agents, Memory: int64(80+r.IntN(10)) << 20, Files: 40}}
	}
	return all
}

func rising(t *testing.T, all []Sample) string {
	t.Helper()
	rows, err := Judge(all)
	if err != nil {
		t.Fatal(err)
	}
	var names []string
	for _, r := range rows {
		if r.Rises() != strings.Contains(Table([]Row{r}), "RISES") {
			t.Errorf("the table hides it:\n%s", Table(rows))
		}
		if r.Rises() {
			names = append(names, r.Name)
		}
	}
	return strings.Join(names, "; ")
}

func TestJudge(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(i int, s *Sample)
		want   string
	}{
		{"steady", func(int, *Sample) {}, ""},
		{"each epoch costs 30 µs more than the one before", func(i int, s *Sample) {
			s.Job.CPU += 30 * time.Microsecond * time.Duration(60*i*60*i/2)
		}, "job: CPU, ms an epoch"},
		{"each epoch leaves 100 KB in memory", func(_ int, s *Sample) { s.Job.Memory += 100 << 10 * int64(s.Epoch) }, "job: memory, MB"},
		{"each minute a file stays open", func(i int, s *Sample) { s.Agents.Files += i }, "agents: open files"},
		{"each epoch leaves 10 KB on disk", func(_ int, s *Sample) { s.Checkpoints += 10 << 10 * int64(s.Epoch) }, "job: checkpoints, MB"},
		{"only the beginning is cheap", func(i int, s *Sample) {
			if i < 15 {
				s.Data, s.Job.Memory = 0, 0
			}
		}, ""},
		{"one sample is far off", func(i int, s *Sample) {
			if i == 55 {
				s.Data, s.Job.Memory, s.Job.Files = 1<<40, 1<<40, 1<<20
			}
		}, ""},
		{"a machine that is slow has fewer epochs", func(i int, s *Sample) {
			if i > 30 {
				s.Epoch -= uint64(30 * (i - 30))
				s.Job.CPU -= time.Duration(30*(i-30)*100) * time.Millisecond
				s.Agents.CPU -= time.Duration(30*(i-30)*6) * time.Millisecond
			}
		}, ""},
	} {
		all := steady()
		for i := range all {
			c.change(i, &all[i])
		}
		if got := rising(t, all); got != c.want {
			t.Errorf("%s: what rises is %q, not %q", c.name, got, c.want)
		}
	}
}

func TestTooShort(t *testing.T) {
	all := steady()[:leastSamples]
	if _, err := Judge(all); err != nil {
		t.Error(err)
	}
	all[7].Epoch = all[6].Epoch // nothing happened between them
	if _, err := Judge(all); err == nil || !strings.Contains(err.Error(), "let it run longer") {
		t.Errorf("%d samples, two of one epoch: %v", len(all), err)
	}
}
