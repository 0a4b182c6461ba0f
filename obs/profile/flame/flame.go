// Package flame builds flame graphs from the CPU profiles and goroutine profiles of executors.
package flame

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/google/pprof/profile"
)

// Frame is a function with its callees. The root has no name.
type Frame struct {
	Name string
	// Value is the on-CPU time of the function and its callees, in nanoseconds.
	Value int64
	// Waiting is their off-CPU time, in nanoseconds.
	Waiting int64
	// Below are the callees. Prune sorts them in descending order of total time.
	Below []*Frame
	at    map[string]*Frame
}

// Add adds the samples of a CPU profile that match labels. A sample matches if it has at least one of the labels, and
// none of them with another value. Programs built with older releases do not set every label.
func (f *Frame) Add(r io.Reader, labels map[string]string) error {
	p, err := profile.Parse(r)
	if err != nil {
		return fmt.Errorf("flame: reading a CPU profile: %w", err)
	}
	value := slices.IndexFunc(p.SampleType, func(t *profile.ValueType) bool { return t.Type == "cpu" })
	if value < 0 {
		return errors.New("flame: the profile is not a CPU profile")
	}
	for _, s := range p.Sample {
		if matches(s, labels) {
			f.add(stackOf(s), s.Value[value], 0)
		}
	}
	return nil
}

// AddWaiting adds the tasks of a goroutine profile that match labels and wait inside an operator. The profile counts as
// one sample of the given length.
func (f *Frame) AddWaiting(r io.Reader, labels map[string]string, length time.Duration) error {
	p, err := profile.Parse(r)
	if err != nil {
		return fmt.Errorf("flame: reading a goroutine profile: %w", err)
	}
	if len(p.SampleType) != 1 || p.SampleType[0].Type != "goroutine" {
		return errors.New("flame: the profile is not a goroutine profile")
	}
	for _, s := range p.Sample {
		if !matches(s, labels) {
			continue
		}
		if stack := stackOf(s); waitsInOperator(stack) {
			f.add(stack, 0, s.Value[0]*int64(length))
		}
	}
	return nil
}

// waitsInOperator reports whether a stack is that of a task that is blocked in the middle of its work. Goroutines that
// a task has started inherit its labels, but most of them wait all the time, whether or not the task needs them.
func waitsInOperator(stack []string) bool {
	calls := func(method string) bool {
		return slices.ContainsFunc(stack, func(name string) bool { return strings.HasSuffix(name, "/runtime/task.(*Task)."+method) })
	}
	if !calls("Run") || calls("park") {
		return false
	}
	leaf := stack[len(stack)-1]
	return leaf == "runtime.gopark" || leaf == "runtime.cgocall" || strings.Contains(leaf, "syscall.")
}

func matches(s *profile.Sample, labels map[string]string) (found bool) {
	for name, want := range labels {
		if len(s.Label[name]) > 0 {
			if found = s.HasLabel(name, want); !found {
				return false
			}
		}
	}
	return found || len(labels) == 0
}

// stackOf returns a sample's functions, outermost first. A profile lists locations and inlined calls innermost first.
func stackOf(s *profile.Sample) (stack []string) {
	for _, l := range slices.Backward(s.Location) {
		for _, line := range slices.Backward(l.Line) {
			name := "?"
			if line.Function != nil {
				name = line.Function.Name
			}
			stack = append(stack, name)
		}
	}
	return stack
}

func (f *Frame) add(stack []string, cpu, waiting int64) {
	f.Value, f.Waiting = f.Value+cpu, f.Waiting+waiting
	for _, name := range stack {
		f = f.below(name)
		f.Value, f.Waiting = f.Value+cpu, f.Waiting+waiting
	}
}

// Merge adds another graph to f, with its off-CPU time multiplied by scale.
func (f *Frame) Merge(other *Frame, scale float64) {
	f.Value += other.Value
	f.Waiting = f.Waiting + int64(scale*float64(other.Waiting))
	for _, b := range other.Below {
		f.below(b.Name).Merge(b, scale)
	}
}

func (f *Frame) below(name string) *Frame {
	b := f.at[name]
	if b == nil {
		b = &Frame{Name: name}
		if f.at == nil {
			f.at = map[string]*Frame{}
		}
		f.at[name], f.Below = b, append(f.Below, b)
	}
	return b
}

// Prune removes the frames that have less than the given share of both the on-CPU and the off-CPU time, and sorts the
// rest. It must be called once, after all profiles were added.
func (f *Frame) Prune(share float64) {
	f.prune(max(1, int64(share*float64(f.Value))), max(1, int64(share*float64(f.Waiting))))
}

func (f *Frame) prune(cpu, waiting int64) {
	f.at = nil
	f.Below = slices.DeleteFunc(f.Below, func(b *Frame) bool { return b.Value < cpu && b.Waiting < waiting })
	slices.SortFunc(f.Below, func(a, b *Frame) int {
		return cmp.Or(cmp.Compare(b.Value+b.Waiting, a.Value+a.Waiting), cmp.Compare(a.Name, b.Name))
	})
	for _, b := range f.Below {
		b.prune(cpu, waiting)
	}
}
