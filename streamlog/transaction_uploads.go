package streamlog

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirflow/weir/streamlog/batch"
)

// MissingUploadsError means that the leaders no longer have all batches of some uploads. Nothing has been written, and the
// committer must send the batches itself. It wraps [ErrConflict].
type MissingUploadsError struct{ IDs []string }

func (e *MissingUploadsError) Error() string {
	return fmt.Sprintf("%v: the leaders of the partitions no longer have %d uploads; send their batches with the commit", ErrConflict, len(e.IDs))
}

func (e *MissingUploadsError) Unwrap() error { return ErrConflict }

// namedUpload is an upload in a transaction.
type namedUpload struct {
	key     uploadKey
	write   int
	batches int64
	// after is the number of the transaction's own batches that precede it.
	after int
}

// AddUpload adds the batches that [Log.Upload] has received for the stream of one write. batches is their number in all
// shards together. If any is missing, Commit returns a [MissingUploadsError].
func (t *Transaction) AddUpload(write int, id string, batches int64) error {
	if id == "" || len(id) > maxUploadID || batches < 1 || len(t.uploads) == maxSinkUploads {
		return fmt.Errorf("%w: a commit may name %d uploads, each with an id of up to %d bytes and at least one batch",
			batch.ErrInvalid, maxSinkUploads, maxUploadID)
	}
	if err := t.countBatches(batches); err != nil {
		return err
	}
	t.uploads = append(t.uploads, namedUpload{uploadKey{t.writes[write].Stream.ID, id}, write, batches, len(t.batches)})
	return nil
}

func (t *Transaction) uploadKeys() (keys []uploadKey) {
	for _, u := range t.uploads {
		keys = append(keys, u.key)
	}
	return keys
}

// uploadLocation has the parts of one upload, by shard.
type uploadLocation map[Shard]*uploadPart

// findUploads asks the leaders what they have of each upload. A shard has each batch at most once, and a partition counts
// only in the shard that leads it, so an upload is complete if the numbers add up.
func (t *Transaction) findUploads(ctx context.Context) ([]uploadLocation, error) {
	if len(t.uploads) == 0 {
		return nil, nil
	}
	asked, err := t.planSurvey(ctx)
	if err != nil {
		return nil, err
	}
	if err := t.survey(ctx, asked, leaderPatience); err != nil {
		return nil, asInterruption(err)
	}
	var found []uploadLocation
	var missing []string
	for i, u := range t.uploads {
		at := uploadLocation{}
		for shard, s := range asked {
			if part := &s.reply.Parts[i]; part.Batches > 0 {
				at[shard] = part
				u.batches -= part.Batches
			}
		}
		if u.batches != 0 {
			missing = append(missing, u.key.ID)
		}
		found = append(found, at)
	}
	if missing == nil {
		return found, nil
	}
	for _, s := range asked {
		s.request.Discard = true
	}
	_ = t.survey(ctx, asked, time.Second) // what remains will expire
	return nil, &MissingUploadsError{missing}
}

type uploadSurvey struct {
	request uploadsRequest
	reply   uploadsReply
}

func (t *Transaction) planSurvey(ctx context.Context) (map[Shard]*uploadSurvey, error) {
	l := t.log
	l.mu.Lock()
	defer l.mu.Unlock()
	targets, err := t.streamsLocked(ctx)
	if err != nil {
		return nil, err
	}
	keys := t.uploadKeys()
	asked := map[Shard]*uploadSurvey{}
	seen := map[*stream]bool{}
	for _, u := range t.uploads {
		st := targets[u.write]
		if seen[st] {
			continue
		}
		seen[st] = true
		for _, p := range st.partitions {
			shard, _ := l.routeLocked(p.id)
			if asked[shard] == nil {
				asked[shard] = &uploadSurvey{request: uploadsRequest{Keys: keys}}
			}
			asked[shard].request.Partitions = append(asked[shard].request.Partitions, p.id)
		}
	}
	return asked, nil
}

func (t *Transaction) survey(ctx context.Context, asked map[Shard]*uploadSurvey, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return forShards(ctx, asked, func(ctx context.Context, shard Shard, s *uploadSurvey) (err error) {
		s.reply, err = uploadsMethod.Call(ctx, t.log, shard, s.request)
		return err
	})
}

func (a *commitAttempt) divideUploadLocked(st *stream, at uploadLocation) error {
	for _, holder := range slices.Sorted(maps.Keys(at)) {
		part := at[holder]
		for _, index := range part.Partitions {
			shard, err := a.includeLocked(st, index)
			if err != nil {
				return err
			}
			if shard != holder {
				return errInterrupted
			}
		}
		if holder != Root {
			remote := a.remote[holder]
			remote.items = append(remote.items, remoteItem{upload: part})
			remote.size += part.Bytes
			continue
		}
		batches, ok := a.log.uploadedLocked(part)
		if !ok {
			return errInterrupted
		}
		for _, b := range batches {
			a.local.add(b)
		}
	}
	return nil
}
