package dbrow

import "github.com/weirflow/weir/flow"

var (
	// Resnapshot is the remedy for rows that a job can no longer reconcile with the table that it captures.
	Resnapshot = flow.StartFresh.Remedy().Suffix(" to take a new snapshot")
	// ResnapshotAfterGap is the remedy for a gap in the log, to which a savepoint would lead again.
	ResnapshotAfterGap = flow.Remedy{Action: flow.StartFreshWithoutSavepoint, After: Resnapshot.After}
	// ForeignKeyRemedies are those of a checkpoint that violates a foreign key of its target.
	ForeignKeyRemedies = []flow.Remedy{
		{Before: "correct the rows of the other table, or drop the foreign key", Action: flow.Restart},
		{Before: "sinks commit together only if they belong to one job and have the same URL and marker table"},
	}
)
