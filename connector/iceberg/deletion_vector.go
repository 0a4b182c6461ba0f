package iceberg

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/connector/internal/lake"
)

// addVector indexes a manifest entry of a deletion vector by its data file ("Deletion Vectors" in the specification).
func (t *lakeTable) addVector(vectors map[string]*entry, e *entry) error {
	switch f := &e.File; {
	case f.Referenced == nil || f.ContentOffset == nil || f.ContentSize == nil:
		return fmt.Errorf("iceberg: %w: a manifest of %s lacks the data file or the range of a deletion vector in %s", errDamaged, t.name, f.Path)
	case vectors[*f.Referenced] != nil:
		return fmt.Errorf("iceberg: %w: %s has two deletion vectors for %s", errDamaged, t.name, *f.Referenced)
	}
	vectors[*e.File.Referenced] = e
	return nil
}

// readVector returns the positions in a deletion vector.
func (d *deletes) readVector(ctx context.Context, f *dataFile) ([]int64, error) {
	s, err := d.openStore(ctx)
	if err != nil {
		return nil, err
	}
	defer s.Close()
	rows, err := lake.ReadVector(ctx, s, d.t.path(f.Path), *f.ContentOffset, *f.ContentSize, f.Records)
	return rows, d.unreadable(f, err)
}
