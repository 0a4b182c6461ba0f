package registry

// Limits of the registry. They are part of the state machine: replicas with different limits would diverge, so changing
// one requires a new [Level].
const (
	// MaxEntry is the size of an encoded command.
	MaxEntry = 1 << 20
	// MaxNodes counts nodes, including lost and departed ones, which are evicted at the limit.
	MaxNodes = 5000
	// MaxJobs counts active jobs. MaxEnded counts ended jobs, of which the oldest are evicted.
	MaxJobs  = 2000
	MaxEnded = 200
	// MaxAllocs counts live allocations.
	MaxAllocs = 50_000
	// MaxSpec is the size of one encoded job specification, and MaxSpecs their total size.
	MaxSpec  = 64 << 10
	MaxSpecs = 64 << 20
	// MaxNode is the size of one encoded node.
	MaxNode = 4 << 10
	// MaxSchedules is the number of schedules, and MaxRuns the length of each run history.
	MaxSchedules = 500
	MaxRuns      = 100
	// MaxFragments is the number of records in the catalogs of all shards, and MaxFragment the size of one.
	MaxFragments = 500_000
	MaxFragment  = 1 << 10
	// MaxShards counts the shards of stream storage besides the root.
	MaxShards = 4095
	// MaxArtifacts counts programs.
	MaxArtifacts = 1000
	// MaxVersions counts the versions kept of one job.
	MaxVersions = 4
	// MaxAllocsEnded counts the ended allocations that are kept per job, for diagnosis.
	MaxAllocsEnded = 8
	// MaxSavepoints counts the savepoints listed for one job. The oldest are removed from the list, but not from
	// storage.
	MaxSavepoints = 32
	// MaxJobEvents and MaxEvents count the events of one job and of the cluster.
	MaxJobEvents = 64
	MaxEvents    = 512
	// MaxText is the length of a reason, an event or an exit message, in bytes. Longer ones are truncated.
	MaxText = 1 << 10
	// MaxReason is the length of a job's failure reason, which often includes a stack trace of the user's program.
	MaxReason = 16 << 10
	// MaxResult is the length of a job's final result. Longer results are dropped.
	MaxResult = 64 << 10
	// MaxLines and MaxLine bound an executor's last output lines.
	MaxLines = 20
	MaxLine  = 256
	// MaxName is the length of names and ids.
	MaxName = 100
)
