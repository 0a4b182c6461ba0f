package registry

// Levels of commands and snapshots. Each is written with the lowest level that can express it, so that a cluster that
// uses no newer feature stays readable for older servers.
const (
	baseLevel = 1
	// ScheduleLevel is the level of schedules. Every server must support it before the first schedule is created.
	ScheduleLevel = 2
	// StreamLevel is the level of the catalog of replicated streams.
	StreamLevel = 3
	// OperationsLevel is the level of removed nodes.
	OperationsLevel = 4
	// ShardLevel is the level of streams that are spread over the brokers.
	ShardLevel = 5
)

func levelOf(c Command) int {
	switch c.(type) {
	case *SpreadStreams, *AssignShard, *ClaimShard, *ChangeShard:
		return ShardLevel
	case *ImportJob, *ImportSchedule, *RemoveNode:
		return OperationsLevel
	case *PutStorageMove:
		return OperationsLevel
	case *ClaimStreams, *ChangeStreams:
		return StreamLevel
	case *PutSchedule, *PauseSchedule, *DeleteSchedule, *RunSchedule:
		return ScheduleLevel
	}
	return baseLevel
}

func (s *state) level() int {
	if s.shards.spread || len(s.shards.list) > 0 {
		return ShardLevel
	}
	if s.hasRemovedNodes() || s.storage.Move.Revision > 0 {
		return OperationsLevel
	}
	if s.streams.ID != "" {
		return StreamLevel
	}
	if len(s.schedules) > 0 {
		return ScheduleLevel
	}
	return baseLevel
}

// Lowered returns the index of the entry that deleted the last schedule, or 0 if there are schedules or there were none.
// A server that takes a snapshot after that entry can be downgraded again, because an older release then neither
// restores nor replays anything above its level.
func (r *Registry) Lowered() uint64 {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.mu.s.level() > baseLevel {
		return 0
	}
	return r.mu.newer
}
