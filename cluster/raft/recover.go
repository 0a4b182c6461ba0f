package raft

import (
	"errors"
	"fmt"
	"log/slog"

	hraft "github.com/hashicorp/raft"
)

// Recovery is what Recover makes of a server.
type Recovery struct {
	// Entries is how far the log goes; of these the last Lost ones can't be read, for the reason Why, and are left out.
	Entries, Lost uint64
	Why           error
	// Others are the servers that the cluster had besides.
	Others []Server
}

// Recover makes a cluster of one server of what that server has stored, for when the majority of the others is gone for
// good. Open goes on with it. It takes all entries of the log for decided, which those at its end may not have been
// (hashicorp/raft, api.go: RecoverCluster). The server must not run. With dry it changes nothing.
func Recover(dir, id string, dry bool) (r Recovery, err error) {
	o := &Options{ID: id, Dir: dir}
	o.EnsureDefaults()
	o.Logger = slog.New(slog.DiscardHandler)
	s, err := openStorage(o)
	if err != nil {
		return r, err
	}
	defer func() { err = errors.Join(err, s.close()) }()
	c, err := s.look()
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
	_, nobody := hraft.NewInmemTransport("")
	if err := hraft.RecoverCluster(o.config(), fsm{o.Registry}, s.logs, s.stable, s.snapshots, nobody, hraft.Configuration{Servers: self}); err != nil {
		return r, fmt.Errorf("raft: recover server %s: %w", id, err)
	}
	return r, nil
}
