package config

import (
	"cmp"
	"time"

	"github.com/weirflow/weir/cluster/raft"
)

const minElectionTimeout = 100 * time.Millisecond

// ElectionTimeout returns the effective value of server.election_timeout. The default follows a short lease, because jobs
// restart unless their agents find the next leader within the lease.
func (c *Config) ElectionTimeout() time.Duration {
	derived := min(max(time.Duration(c.Lease)/100*35, 500*time.Millisecond), raft.DefaultHeartbeat)
	return cmp.Or(time.Duration(c.Server.ElectionTimeout), derived)
}

func (c *Config) checkElection(wrong func(key, format string, args ...any)) {
	switch t := time.Duration(c.Server.ElectionTimeout); {
	case t == 0:
	case t < minElectionTimeout || t > time.Minute:
		wrong("server.election_timeout", "%s must be from %s to 1m", t, minElectionTimeout)
	case t > time.Duration(c.Lease)/2:
		wrong("server.election_timeout", "with %s, a failover would restart all jobs: raise lease to at least %s", t, 2*t)
	}
	if t := time.Duration(c.Server.QuorumTimeout); t != 0 && (t < c.ElectionTimeout()/2 || t > c.ElectionTimeout()) {
		wrong("server.quorum_timeout", "%s must be from half to all of server.election_timeout, which is %s", t, c.ElectionTimeout())
	}
}
