package store

import "context"

// HighestVersion returns the highest job version in the commit log, or 0 if there is none. It needs no claim.
func (j *Job) HighestVersion(ctx context.Context) (version uint64, err error) {
	v, _, err := j.viewDamaged(ctx)
	for _, e := range v.Entries {
		version = max(version, e.Version)
	}
	return version, err
}
