package api

// Flame is a flame graph of the chain that runs an operator, summed over all subtasks. It has both the time on the CPU
// and the time spent waiting inside operators. The time in which a task is idle or backpressured is not part of it.
type Flame struct {
	Job string `json:"job"`
	// Operators are the names of the chain's operators.
	Operators []string `json:"operators"`
	// Over is the profiling period, in microseconds.
	Over int64 `json:"over"`
	// Frames are the outermost functions.
	Frames []FlameFrame `json:"frames"`
	// Notes name the executors that could not be profiled, and whose subtasks are therefore missing.
	Notes []string `json:"notes,omitempty"`
}

// FlameFrame is a function with its callees.
type FlameFrame struct {
	Name string `json:"name"`
	// CPU is the on-CPU time of the function and its callees, in microseconds.
	CPU int64 `json:"cpu"`
	// Waiting is their off-CPU time in microseconds: sleeping, or waiting for I/O, a lock or a channel. It is estimated
	// from stack samples.
	Waiting int64 `json:"waiting,omitempty"`
	// Below are the callees, in descending order of total time.
	Below []FlameFrame `json:"below,omitempty"`
}
