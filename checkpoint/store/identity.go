package store

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
)

func randomWord() string { return strings.ToLower(rand.Text()[:10]) }

// Identity returns a random token that is generated when the job first runs in this storage, and that lasts as long as
// the job's data does. Sinks must identify the job by this token as well as by its name: a job whose storage was
// removed starts again at checkpoint 1, and a target that stores the checkpoint numbers of an earlier job with the same
// name must not treat the new ones as duplicates.
func (j *Job) Identity(ctx context.Context) (string, error) {
	key := j.root + "identity"
	word := randomWord()
	err := j.opts.Retry.Do(ctx, 0, func(ctx context.Context) error {
		err := j.st.PutIfAbsent(ctx, key, []byte(word))
		if !errors.Is(err, ErrExists) {
			return err
		}
		// It may be the one that an earlier try has put.
		there, gerr := ReadAll(ctx, j.st, key)
		if errors.Is(gerr, ErrNotFound) {
			return fmt.Errorf("%w: %s existed and then disappeared", ErrTemporary, key) // The job was removed meanwhile.
		}
		if gerr == nil {
			word = string(there)
		}
		return gerr
	})
	if err != nil {
		return "", fmt.Errorf("store: identity of job %s: %w", j.id, err)
	}
	return word, nil
}
