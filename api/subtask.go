package api

import "strings"

// SubtaskList has the metrics of each subtask of one operator, ordered by index.
type SubtaskList struct {
	Job string `json:"job"`
	// Operator is the operator's ID.
	Operator string         `json:"operator"`
	Attempt  uint64         `json:"attempt"`
	Items    []SubtaskStats `json:"items"`
}

// SubtaskStats has the metrics of one subtask of an operator. Rates and shares cover at least the last 5 seconds.
type SubtaskStats struct {
	// Subtask is the index, from 0.
	Subtask int `json:"subtask"`
	// Alloc is the executor that runs the subtask.
	Alloc AllocID `json:"alloc,omitempty"`
	// RecordsIn and RecordsOut count from the start of the attempt.
	RecordsIn  int64 `json:"records_in"`
	RecordsOut int64 `json:"records_out"`
	// RateIn and RateOut are in records per second.
	RateIn  float64 `json:"rate_in"`
	RateOut float64 `json:"rate_out"`
	// Busy and Backpressured are shares of the time of the subtask's chain, from 0 to 1.
	Busy          float64 `json:"busy"`
	Backpressured float64 `json:"backpressured"`
	// Watermark is in microseconds since 1970. It is absent until the subtask has one.
	Watermark  *int64 `json:"watermark,omitempty"`
	StateBytes int64  `json:"state_bytes"`
}

const askSubtasks = "subtasks "

// AskSubtasks returns the request for the subtasks of an operator that run in one executor. The answer is a SubtaskList,
// as JSON.
func AskSubtasks(operator string) string { return askSubtasks + operator }

// AsksSubtasks parses a request made by AskSubtasks; ok is false for any other request.
func AsksSubtasks(ask string) (operator string, ok bool) { return strings.CutPrefix(ask, askSubtasks) }
