package dbrow

// ForeignKeyAdvice is the remedy for a checkpoint that violates a foreign key of its target.
const ForeignKeyAdvice = "each sink commits separately, so if Weir writes both tables of the foreign key, drop that key; " +
	"otherwise correct the rows of the other table. Then restart the job"

// WithoutSavepoint qualifies the advice to use --fresh after a gap in the log, to which a savepoint would lead again.
const WithoutSavepoint = " (without --from)"
