package raft

import hraft "github.com/hashicorp/raft"

// LeaderChanges returns a channel that receives a value after the result of [Node.Leader] has changed, until stop is called.
func (n *Node) LeaderChanges() (changes <-chan struct{}, stop func()) {
	changed := make(chan struct{}, 1)
	observer := hraft.NewObserver(nil, false, func(o *hraft.Observation) bool {
		if _, ok := o.Data.(hraft.LeaderObservation); ok {
			select {
			case changed <- struct{}{}:
			default:
			}
		}
		return false
	})
	n.raft.RegisterObserver(observer)
	return changed, func() { n.raft.DeregisterObserver(observer) }
}
