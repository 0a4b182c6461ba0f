package api

// SQLRequest is a text of SQL for a server to run: statements that define tables and views, and at most one more behind them. Nothing is written: of
// an INSERT the rows are shown.
type SQLRequest struct {
	Text string `json:"text"`
	// Job asks for the job that the last statement makes, in place of its rows.
	Job bool `json:"job,omitempty"`
	// Into is the table that this job writes to, where the last statement is a query.
	Into string `json:"into,omitempty"`
}

// SQLView is what there is of a text's result so far. Each one replaces the one before.
type SQLView struct {
	// Tables are those that the text defines, and the files that it names.
	Tables  []SQLTable  `json:"tables"`
	Columns []SQLColumn `json:"columns"`
	// Rows are at most 1,000, as weir sql prints them: the first ones, or of a stream that only grows the newest.
	Rows [][]string `json:"rows"`
	// Nulls has the row and column index of each cell that is NULL. Rows has "NULL" there, as it has for that string.
	Nulls [][]int `json:"nulls,omitempty"`
	// Count is how many rows the result has.
	Count int64 `json:"count"`
	// Live says that the input has no end.
	Live bool `json:"live,omitempty"`
	// Inserts says that the last statement is an INSERT.
	Inserts bool `json:"inserts,omitempty"`
	// Notes are what people should know beside the rows.
	Notes []string `json:"notes,omitempty"`
	// Job is the one that was asked for, to be submitted once it has a place for its state.
	Job *JobSpec `json:"job,omitempty"`
	// Mistake says why there is no result, or no more of it.
	Mistake *SQLMistake `json:"mistake,omitempty"`
	// Done says that this view is the last one.
	Done bool `json:"done,omitempty"`
}

// SQLTable is a table, a view or some files.
type SQLTable struct {
	// Name is as a query writes it.
	Name string `json:"name"`
	// Columns are empty where they cannot be found.
	Columns []SQLColumn `json:"columns"`
	// Writable says that it has a connector, and columns to write.
	Writable bool `json:"writable,omitempty"`
}

// SQLColumn is one of a table or of a result.
type SQLColumn struct {
	Name string `json:"name"`
	Type string `json:"type"`
}

// SQLMistake is what is wrong with a text, or has gone wrong with its query.
type SQLMistake struct {
	Message string `json:"message"`
	// Line and Column count from 1, the second one in characters. They are 0 where no place is to blame.
	Line   int `json:"line,omitempty"`
	Column int `json:"column,omitempty"`
}

// AskView asks the executor of an [SQLRequest] for its [SQLView].
const AskView = "view"
