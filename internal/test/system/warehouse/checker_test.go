package warehouse

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/anishathalye/porcupine"
)

// interval is the time from a request to its response, relative to the start of the history.
type interval struct{ call, done time.Duration }

// unanswered ends the interval of a request that has failed. It may take effect at any later time, or never.
const unanswered = time.Duration(math.MaxInt64)

// registers has the values of the table of that name, by key. They are 0 at first, and no value is written twice.
type registers [3]int64

// access is a read of all registers, or a write of one, which returns its previous value.
type access struct {
	interval
	client string
	read   registers
	// written is 0 for a read.
	written, previous int64
	key               int
}

func (a access) String() string {
	switch {
	case a.written == 0:
		return fmt.Sprintf("%v to %v: %s reads %v", a.call, a.done, a.client, a.read)
	case a.done == unanswered:
		return fmt.Sprintf("%v: %s sets register %d to %d, without an answer", a.call, a.client, a.key, a.written)
	}
	return fmt.Sprintf("%v to %v: %s changes register %d from %d to %d", a.call, a.done, a.client, a.key, a.previous, a.written)
}

var registerModel = porcupine.Model{
	Init: func() any { return registers{} },
	Step: func(state, input, _ any) (bool, any) {
		values := state.(registers)
		a := input.(access)
		if a.written == 0 {
			return values == a.read, values
		}
		legal := a.done == unanswered || values[a.key] == a.previous
		values[a.key] = a.written
		return legal, values
	},
}

// checkLinearizable verifies that each access has taken effect at one instant of its interval.
func checkLinearizable(history []access) error {
	observed := map[int64]bool{}
	for _, a := range history {
		observed[a.previous] = true
		for _, value := range a.read {
			observed[value] = true
		}
	}
	var operations []porcupine.Operation
	for _, a := range history {
		// An unanswered write that nobody has observed can always come last, and would only double the search.
		if a.done != unanswered || observed[a.written] {
			operations = append(operations, porcupine.Operation{Input: a, Call: int64(a.call), Return: int64(a.done)})
		}
	}
	if porcupine.CheckOperationsTimeout(registerModel, operations, time.Minute) == porcupine.Ok {
		return nil
	}
	result, info := porcupine.CheckOperationsVerbose(registerModel, operations, time.Minute)
	var longest []int
	for _, order := range slices.Concat(info.PartialLinearizations()...) {
		if len(order) > len(longest) {
			longest = order
		}
	}
	const shown = 12
	var last, next []string
	for _, i := range longest[max(0, len(longest)-shown):] {
		last = append(last, fmt.Sprint(operations[i].Input))
	}
	for i, o := range operations {
		if len(next) < shown && !slices.Contains(longest, i) {
			next = append(next, fmt.Sprint(o.Input))
		}
	}
	return fmt.Errorf("the result of the linearizability check is %s. The longest legal order ends with\n%s\nand cannot continue with\n%s",
		result, strings.Join(last, "\n"), strings.Join(next, "\n"))
}

// item is a number that is appended once to a table or a stream.
type item struct {
	relation string
	n        int64
}

// checkCut verifies that found is the content of all relations at one instant of an interval.
func checkCut(appends map[item]interval, found []item, during interval) error {
	present := map[item]bool{}
	instant := during.call
	for _, it := range found {
		sent, ok := appends[it]
		if !ok || sent.call > during.done {
			return fmt.Errorf("%v is present, but had not been written by %v", it, during.done)
		}
		if present[it] {
			return fmt.Errorf("%v is present twice", it)
		}
		present[it] = true
		instant = max(instant, sent.call)
	}
	for it, sent := range appends {
		if sent.done < instant && !present[it] {
			return fmt.Errorf("%v was acknowledged at %v, but is missing from the state of %v or later", it, sent.done, instant)
		}
	}
	return nil
}

// errBehind reports that a sink lacks records, which may still arrive.
var errBehind = errors.New("records are missing")

// checkOnce verifies that the output of a sink has each number of its input once.
func checkOnce(input, output []int64) error {
	missing := map[int64]bool{}
	for _, n := range input {
		missing[n] = true
	}
	for _, n := range output {
		if !missing[n] {
			return fmt.Errorf("%d is present twice, or is not in the input", n)
		}
		delete(missing, n)
	}
	if len(missing) > 0 {
		return fmt.Errorf("%w: %d of %d", errBehind, len(missing), len(input))
	}
	return nil
}

func TestCheckerFindsAnomalies(t *testing.T) {
	legal := []access{
		{interval: interval{1, 2}, written: 1},
		{interval: interval{3, 4}, read: registers{1}},
		{interval: interval{5, unanswered}, written: 2, key: 1},
		{interval: interval{5, unanswered}, written: 3, key: 2},
		{interval: interval{6, 7}, written: 4, previous: 1},
		{interval: interval{8, 9}, read: registers{4}},
		{interval: interval{10, 11}, read: registers{4, 2}},
	}
	if err := checkLinearizable(legal); err != nil {
		t.Error(err)
	}
	for name, anomaly := range map[string]access{
		"a stale read":                      {interval: interval{3, 4}},
		"a read from the future":            {interval: interval{3, 4}, read: registers{4}},
		"a lost write":                      {interval: interval{12, 13}, written: 5, previous: 1},
		"two primaries":                     {interval: interval{6, 7}, written: 5, previous: 1},
		"an observed write that is revoked": {interval: interval{12, 13}, read: registers{4}},
		"a backup of two moments":           {interval: interval{0, 13}, read: registers{1, 2}},
		"a value that nobody has written":   {interval: interval{0, 13}, read: registers{9}},
	} {
		if checkLinearizable(append(slices.Clone(legal), anomaly)) == nil {
			t.Errorf("the checker accepts %s", name)
		}
	}
}

func TestCheckerFindsDamagedContent(t *testing.T) {
	all := []item{{"table", 1}, {"stream", 1}, {"table", 2}, {"table", 3}, {"stream", 2}}
	appends := map[item]interval{all[0]: {1, 2}, all[1]: {4, 5}, all[2]: {6, 7}, all[3]: {1, unanswered}, all[4]: {9, 10}}
	backup := interval{3, 8}
	for n := 1; n < len(all); n++ {
		if err := checkCut(appends, all[:n], backup); err != nil {
			t.Error(err)
		}
	}
	for name, found := range map[string][]item{
		"a lost row":                          nil,
		"a duplicate":                         {all[0], all[0]},
		"a table that is ahead of the stream": {all[0], all[2]},
		"a record from after the backup":      all,
		"a row that nobody has written":       {all[0], {"table", 9}},
	} {
		if checkCut(appends, found, backup) == nil {
			t.Errorf("the checker accepts %s", name)
		}
	}
	for _, output := range [][]int64{{1}, {1, 1}, {1, 2, 2}, {1, 2, 3}} {
		if checkOnce([]int64{1, 2}, output) == nil {
			t.Errorf("the checker accepts %v as a copy of 1 and 2", output)
		}
	}
}
