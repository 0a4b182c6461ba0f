package store

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/weirflow/weir/flow"
)

// The journal of a job in batch mode lies beside its log, in parts: what has finished so
// far, for whoever takes over. Its key has the attempt and the number of the part; one that
// says all that those before it said ends in "-whole".

const wholePart = "-whole"

func (j *Job) journalKey(at flow.Attempt, number int, whole bool) string {
	key := fmt.Sprintf("%sjournal/%08d/%08d", j.root, at, number)
	if whole {
		key += wholePart
	}
	return key
}

// WriteJournal stores a part of an attempt's journal.
func (j *Job) WriteJournal(ctx context.Context, at flow.Attempt, number int, whole bool, data []byte) error {
	if err := j.st.PutIfAbsent(ctx, j.journalKey(at, number, whole), data); err != nil {
		return fmt.Errorf("store: part %d of the journal of job %s: %w", number, j.id, err)
	}
	return nil
}

// journalPart is a part as its key says.
type journalPart struct {
	attempt uint64
	number  int
	whole   bool
	key     string
}

// journal lists the parts of attempts before one, in order.
func (j *Job) journal(ctx context.Context, before flow.Attempt) (all []journalPart, err error) {
	prefix := j.root + "journal/"
	for info, err := range j.st.List(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("store: list the journal of job %s: %w", j.id, err)
		}
		attempt, name, _ := strings.Cut(strings.TrimPrefix(info.Key, prefix), "/")
		name, whole := strings.CutSuffix(name, wholePart)
		a, err1 := strconv.ParseUint(attempt, 10, 64)
		n, err2 := strconv.Atoi(name)
		p := journalPart{a, n, whole, info.Key}
		if err1 != nil || err2 != nil || p.key != j.journalKey(flow.Attempt(a), n, whole) {
			continue // not ours
		}
		if a < uint64(before) {
			all = append(all, p)
		}
	}
	slices.SortFunc(all, func(a, b journalPart) int { return strings.Compare(a.key, b.key) }) // Not every storage has an order.
	return all, nil
}

// ReadJournal returns the parts that make up the journal of the latest attempt earlier than before, or none. Parts
// after a gap are not read.
func (j *Job) ReadJournal(ctx context.Context, before flow.Attempt) (parts [][]byte, err error) {
	all, err := j.journal(ctx, before)
	if err != nil {
		return nil, err
	}
	// Keys are in the order of attempts and numbers, but a number may be there twice.
	first := -1
	for i, p := range all {
		if p.whole {
			first = i
		}
	}
	if first < 0 {
		return nil, nil
	}
	for i, p := range all[first:] {
		if p.attempt != all[first].attempt || p.number != all[first].number+i {
			break
		}
		b, err := ReadAll(ctx, j.st, p.key)
		if errors.Is(err, ErrNotFound) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("store: the journal of job %s: %w", j.id, err)
		}
		parts = append(parts, b)
	}
	return parts, nil
}

// RemoveJournal removes the journals of attempts earlier than at, and the parts of attempt at that precede number. It
// removes parts from last to first, so that what remains of a journal is always a prefix of it.
func (j *Job) RemoveJournal(ctx context.Context, at flow.Attempt, number int) error {
	all, err := j.journal(ctx, at+1)
	if err != nil {
		return err
	}
	for i := len(all) - 1; i >= 0; i-- {
		if p := all[i]; p.attempt < uint64(at) || p.number < number {
			if err := j.st.Delete(ctx, p.key); err != nil {
				return fmt.Errorf("store: the journal of job %s: %w", j.id, err)
			}
		}
	}
	return nil
}
