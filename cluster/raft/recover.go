package raft

import (
	"errors"
	"fmt"
	"log/slog"

	hraft "github.com/hashicorp/raft"
)

// Recovery is the result of Recover.
type Recovery struct {
	// Entries is the last index of the log. Lost counts the entries that are dropped from its end, starting with the
	// first unreadable one, and Why is the read error.
	Entries, Lost uint64
	Why           error
	// Others lists the other servers of the old configuration.
	Others []Server
}

// Recover turns a stopped server's stored state into a one-server cluster, after the quorum has been lost permanently.
// Open then starts that cluster. All log entries are treated as committed, although the last ones may not have been
// (hashicorp/raft, api.go: RecoverCluster). If dry is true, nothing is changed.
func Recover(dir, id string, dry bool) (r Recovery, err error) {
	o := &Options{ID: id, Dir: dir}
	o.EnsureDefaults()
	o.Logger = slog.New(slog.DiscardHandler)
	s, err := openStorage(o)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	c, err := s.scan()
	if err != nil {
		return r, err
	}
	r.Entries = c.Last
	r.Why = c.Err
	if c.Lost != 0 {
		r.Lost = c.Last - c.Lost + 1
	}
	var self []hraft.Server
	for _, x := range c.Servers {
		if string(x.ID) == id {
			self = append(self, hraft.Server{ID: x.ID, Address: x.Address})
		} else {
			r.Others = append(r.Others, Server{string(x.ID), string(x.Address)})
		}
	}
	if len(self) == 0 {
		return r, fmt.Errorf("raft: server %s was never part of a cluster: there is nothing to recover in %s", id, dir)
	}
	if dry {
		return r, nil
	}
	if c.Lost != 0 {
		if err := s.logs.DeleteRange(c.Lost, c.Last); err != nil {
			return r, fmt.Errorf("raft: recover server %s: %w", id, err)
		}
	}
	_, noPeers := hraft.NewInmemTransport("")
	if err := hraft.RecoverCluster(o.config(), fsm{o.Registry}, s.logs, s.stable, s.snapshots, noPeers, hraft.Configuration{Servers: self}); err != nil {
		return r, fmt.Errorf("raft: recover server %s: %w", id, err)
	}
	return r, s.markIntact()
}
