package api

// SQLProgram is the first argument of a SQL job, which has no artifact. The second argument is the script.
const SQLProgram = "sql"

// SQL returns the script of a SQL job, and false for any other job.
func (s *JobSpec) SQL() (script string, ok bool) {
	if s.Artifact != "" || len(s.Args) != 2 || s.Args[0] != SQLProgram {
		return "", false
	}
	return s.Args[1], true
}

// SQLRequest is a SQL script for a server to run: statements that define tables and views, followed by at most one
// other statement. Nothing is written: for an INSERT, the rows are returned instead.
type SQLRequest struct {
	Text string `json:"text"`
	// Job requests the job specification for the last statement instead of its rows.
	Job bool `json:"job,omitempty"`
	// Into is the table that this job writes to, if the last statement is a query.
	Into string `json:"into,omitempty"`
}

// SQLView is a snapshot of a script's result so far. Each snapshot replaces the previous one.
type SQLView struct {
	// Tables lists the tables that the script defines and the files that it refers to.
	Tables  []SQLTable  `json:"tables"`
	Columns []SQLColumn `json:"columns"`
	// Rows holds at most 1,000 rows, formatted as by weir sql: the first rows, or the latest ones of an append-only
	// stream.
	Rows [][]string `json:"rows"`
	// Nulls has the row and column index of each cell that is NULL. Rows has "NULL" there.
	Nulls [][]int `json:"nulls,omitempty"`
	// Count is the total number of rows in the result.
	Count int64 `json:"count"`
	// Live reports that the input is unbounded.
	Live bool `json:"live,omitempty"`
	// Inserts reports that the last statement is an INSERT.
	Inserts bool `json:"inserts,omitempty"`
	// Notes holds human-readable remarks about the result.
	Notes []string `json:"notes,omitempty"`
	// Job is the requested job specification. Set its state location before you submit it.
	Job *JobSpec `json:"job,omitempty"`
	// Mistake is the error that prevented or ended the result.
	Mistake *SQLMistake `json:"mistake,omitempty"`
	// Done reports that this is the final snapshot.
	Done bool `json:"done,omitempty"`
}

// SQLTable is a table, a view or a set of files.
type SQLTable struct {
	// Name is the name as written in a query.
	Name string `json:"name"`
	// Columns is empty if the schema cannot be determined.
	Columns []SQLColumn `json:"columns"`
	// Writable reports that the table has a connector and columns, so that it can be written to.
	Writable bool `json:"writable,omitempty"`
}

// SQLColumn is a column of a table or a result.
type SQLColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// SQLMistake is an error in a script, or in the execution of its query.
type SQLMistake struct {
	Message string `json:"message"`
	// Line and Column start at 1, and Column counts characters. Both are 0 if the error has no position.
	Line   int `json:"line,omitempty"`
	Column int `json:"column,omitempty"`
}

// AskView asks the executor of an [SQLRequest] for its [SQLView].
const AskView = "view"
