package agent

import (
	"cmp"
	"context"
	"crypto/rand"

	"github.com/weirflow/weir/cluster/raft"
	"github.com/weirflow/weir/cluster/registry"
	"github.com/weirflow/weir/streamlog/journal"
	"github.com/weirflow/weir/streamlog/replica"
)

// streamCatalog is the root's [replica.Catalog] in Raft.
type streamCatalog struct{ raft *raft.Node }

// Claim implements replica.Catalog.
func (c streamCatalog) Claim(ctx context.Context) (replica.Contents, error) {
	result, err := c.raft.Apply(ctx, &registry.ClaimStreams{ID: rand.Text()}, "")
	v := c.raft.Registry().View()
	header := v.StreamCatalog()
	if err != nil || header.Epoch != result.Version {
		return replica.Contents{}, cmp.Or(err, journal.ErrFenced)
	}
	contents := replica.Contents{ID: header.ID, Epoch: header.Epoch, Last: header.Last, Fragments: map[uint64][]byte{}}
	for f := range v.Fragments {
		contents.Fragments[f.ID] = f.Record
	}
	return contents, nil
}

// Commit implements replica.Catalog.
func (c streamCatalog) Commit(ctx context.Context, change replica.Change) error {
	_, err := c.raft.Apply(ctx, catalogCommand(change), "")
	return err
}

func catalogCommand(change replica.Change) *registry.ChangeStreams {
	list := func(records map[uint64][]byte) (all []registry.Fragment) {
		for id, record := range records {
			all = append(all, registry.Fragment{ID: id, Record: record})
		}
		return all
	}
	return &registry.ChangeStreams{
		Epoch: change.Epoch, Last: change.Last, Add: list(change.Add), Replace: list(change.Replace), Delete: change.Delete,
	}
}

// Confirm implements replica.Catalog.
func (c streamCatalog) Confirm(ctx context.Context, epoch uint64) error {
	err := c.raft.Confirm(ctx)
	if err == nil && c.raft.Registry().View().StreamCatalog().Epoch != epoch {
		return journal.ErrFenced
	}
	return err
}
