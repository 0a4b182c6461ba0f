package dbrow

// ForeignKeyAdvice is the remedy for a checkpoint that violates a foreign key of its target.
const ForeignKeyAdvice = "correct the rows of the other table, or drop the foreign key, and restart the job; " +
	"sinks commit together only if they belong to one job and have the same URL and marker table"

// WithoutSavepoint qualifies the advice to use --fresh after a gap in the log, to which a savepoint would lead again.
const WithoutSavepoint = " (without --from)"
