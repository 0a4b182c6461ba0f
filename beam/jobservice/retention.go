package jobservice

import (
	"context"
	"fmt"
	"slices"
	"time"
)

// syncStore writes changed records to the store, deletes expired ones, and removes the artifacts of jobs that have
// ended. It runs on Serve's goroutine.
func (s *Service) syncStore(ctx context.Context) error {
	for {
		s.mu.Lock()
		var next *job
		for next = range s.mu.dirty {
			break
		}
		delete(s.mu.dirty, next)
		deleted, orphans := s.mu.deleted, s.mu.orphans
		s.mu.deleted, s.mu.orphans = nil, nil
		s.mu.Unlock()
		if next == nil && len(deleted) == 0 && len(orphans) == 0 {
			return nil
		}
		if err := s.syncOnce(ctx, next, &deleted, &orphans); err != nil {
			s.mu.Lock()
			if next != nil {
				s.mu.dirty[next] = true
			}
			s.mu.deleted = append(s.mu.deleted, deleted...)
			s.mu.orphans = append(s.mu.orphans, orphans...)
			s.mu.Unlock()
			return err
		}
	}
}

// syncOnce stores j, if it is not nil, and processes both lists. It removes the completed entries from them.
func (s *Service) syncOnce(ctx context.Context, j *job, deleted, orphans *[]string) error {
	ctx, cancel := context.WithTimeout(ctx, s.c.Timeout)
	defer cancel()
	if j != nil {
		r := j.record()
		if err := s.c.Store.Put(ctx, r); err != nil {
			return fmt.Errorf("store job %q: %w", r.ID, err)
		}
		if terminal(r.State) && !j.artifactsGone {
			if err := s.c.Artifacts.End(ctx, r.Token); err != nil {
				return fmt.Errorf("job %q: %w", r.ID, err)
			}
			j.artifactsGone = true
		}
	}
	for len(*deleted) > 0 {
		if err := s.c.Store.Delete(ctx, (*deleted)[0]); err != nil {
			return fmt.Errorf("delete job %q: %w", (*deleted)[0], err)
		}
		*deleted = (*deleted)[1:]
	}
	for len(*orphans) > 0 {
		if err := s.c.Artifacts.End(ctx, (*orphans)[0]); err != nil {
			return err
		}
		*orphans = (*orphans)[1:]
	}
	return nil
}

// expire drops the preparations and ended jobs that exceed the retention limits, and returns the delay until the next
// check.
func (s *Service) expire(now time.Time) time.Duration {
	s.mu.Lock()
	for len(s.mu.preparations) > 0 && now.Sub(s.mu.preparations[0].at) >= s.c.PreparedTime {
		s.dropPreparationLocked(0)
	}
	var ended []*job
	for _, j := range s.mu.jobs {
		// Skip a job with a pending write, which could otherwise follow the deletion.
		if terminal(j.state().state) && !s.mu.dirty[j] {
			ended = append(ended, j)
		}
	}
	slices.SortFunc(ended, func(a, b *job) int { return b.state().at.Compare(a.state().at) })
	bytes := 0
	for i, j := range ended {
		bytes += len(j.pipeline) + len(j.raw)
		if i < s.c.Ended && bytes <= s.c.EndedBytes && now.Sub(j.state().at) < s.c.EndedTime {
			continue
		}
		delete(s.mu.jobs, j.spec.ID)
		delete(s.mu.byPreparation, j.preparation)
		s.mu.deleted = append(s.mu.deleted, j.spec.ID)
	}
	if len(s.mu.deleted) > 0 || len(s.mu.orphans) > 0 {
		s.kick()
	}
	s.mu.Unlock()
	return min(time.Minute, s.c.PreparedTime, s.c.EndedTime)
}

// dropPreparationLocked removes a preparation, and queues its artifacts for removal.
func (s *Service) dropPreparationLocked(i int) {
	s.mu.orphans = append(s.mu.orphans, s.mu.preparations[i].token)
	s.mu.preparations = slices.Delete(s.mu.preparations, i, i+1)
}
