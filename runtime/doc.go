// Package runtime groups the packages that execute jobs: task runs one subtask of a chain, worker runs the tasks that a
// scheduler deploys, executor supervises an agent's job processes, artifact stores their programs, and lease decides
// how long they may run.
//
// It has no code of its own.
package runtime
