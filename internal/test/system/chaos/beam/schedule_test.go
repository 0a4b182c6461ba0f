//go:build integration

package beam

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"time"
)

// victim is who is killed.
type victim string

const (
	anSDKWorker    victim = "SDK worker"
	anExecutor     victim = "executor"
	theCoordinator victim = "coordinator"
	anAgent        victim = "agent"   // of a host that runs tasks
	theLeader      victim = "leader"  // a server, which runs none
	theGateway     victim = "gateway" // the server that the client waits at
)

// aFrozenWorker is stopped by SIGSTOP, for ever: its connections stay, and nobody answers there.
const aFrozenWorker victim = "SDK worker, without ending it"

var victims = []victim{anSDKWorker, anExecutor, theCoordinator, anAgent, theLeader, theGateway}

// fault is one kill. At counts from the job's first results; an agent is started again after Down.
type fault struct {
	Victim   victim
	At, Down time.Duration
}

type schedule struct {
	Seed        uint64
	Parallelism int
	// Before is the parallelism of a job that goes before, ends with a savepoint, and leaves the rest to
	// this one; 0 for none.
	Before int
	Faults []fault
	// Lies are what workers do, one after the other; see job/proxy.go.
	Lies []string
	// Large is the size of an element that comes as well.
	Large int
	// Batch has only that element come, in batch mode: the reading of files is without an end.
	Batch bool
}

// perSchedule is how many faults a schedule has.
const perSchedule = 2

// draw makes the schedule of a seed. Seeds in a row have all victims, in turn: 0 has none.
func draw(seed uint64) schedule {
	r := rand.New(rand.NewPCG(seed, 0xbea3))
	s := schedule{Seed: seed, Parallelism: 2 + r.IntN(2)}
	if seed == 0 {
		return s
	}
	at := time.Duration(0)
	for i := range uint64(perSchedule) {
		at += time.Duration(r.IntN(2500)) * time.Millisecond
		s.Faults = append(s.Faults, fault{victims[((seed-1)*perSchedule+i)%uint64(len(victims))], at, time.Duration(100+r.IntN(2000)) * time.Millisecond})
	}
	return s
}

// servers is how many there have to be: a host that is busy may take a live leader for a dead one.
func (s schedule) servers() int {
	for _, f := range s.Faults {
		if f.Victim == theLeader || f.Victim == theGateway {
			return 3
		}
	}
	return 1
}

func (s schedule) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "seed %d: parallelism %d", s.Seed, s.Parallelism)
	if s.Before > 0 {
		fmt.Fprintf(&b, ", from a savepoint with %d", s.Before)
	}
	if s.Batch {
		b.WriteString(", in batch mode")
	}
	if s.Large > 0 {
		fmt.Fprintf(&b, ", an element of %d bytes", s.Large)
	}
	if len(s.Lies) > 0 {
		fmt.Fprintf(&b, ", lies %v", s.Lies)
	}
	for _, f := range s.Faults {
		fmt.Fprintf(&b, ", after %v kill the %s", f.At, f.Victim)
		switch f.Victim {
		case anAgent, theLeader, theGateway:
			fmt.Fprintf(&b, " for %v", f.Down)
		}
	}
	return b.String()
}
