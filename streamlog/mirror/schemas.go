package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/streamlog/schemaregistry"
)

// schemas copies all subjects of a registry, because its ids are shared between them. A nil value copies nothing.
type schemas struct {
	from, to *sr.Client
	// copied has the versions that this process has copied, and whether they were soft-deleted then.
	copied map[version]bool
	// checked has the ids that have been copied, or that were looked for in vain.
	checked map[int]bool
	missing int
}

type version struct {
	subject string
	number  int
}

// maxMissing stops the search for ids in values that only happen to begin with a zero byte.
const maxMissing = 10_000

func newSchemas(from *sr.Client, weir *client.Client) (*schemas, error) {
	urls, transport := weir.SchemaRegistry()
	to, err := sr.NewClient(sr.URLs(urls...), sr.HTTPClient(RegistryClient(cmp.Or(transport, http.DefaultTransport))))
	return &schemas{from: from, to: to, copied: map[version]bool{}, checked: map[int]bool{0: true}}, err
}

// syncFor copies the schemas again if some records have an id that was not copied yet.
func (s *schemas) syncFor(ctx context.Context, records []*kgo.Record) error {
	if s == nil || s.missing >= maxMissing {
		return nil
	}
	unknown := map[int]bool{}
	for _, r := range records {
		for _, id := range [2]int{schemaregistry.IDOf(r.Key), schemaregistry.IDOf(r.Value)} {
			if !s.checked[id] {
				unknown[id] = true
			}
		}
	}
	if len(unknown) == 0 {
		return nil
	}
	if err := s.sync(ctx); err != nil {
		return err
	}
	for id := range unknown {
		if !s.checked[id] {
			s.checked[id] = true
			s.missing++
		}
	}
	return nil
}

func isNotFound(err error) bool {
	e, ok := errors.AsType[*sr.ResponseError](err)
	return ok && e.StatusCode == http.StatusNotFound
}

// list returns the versions that have not been copied, by id, and those that are soft-deleted.
func (s *schemas) list(ctx context.Context) (fresh []sr.SubjectSchema, deleted map[version]bool, _ error) {
	withDeleted := sr.WithParams(ctx, sr.ShowDeleted)
	subjects, err := s.from.Subjects(withDeleted)
	if err != nil {
		return nil, nil, err
	}
	deleted = map[version]bool{}
	for _, subject := range subjects {
		all, err := s.from.SubjectVersions(withDeleted, subject)
		if err != nil && !isNotFound(err) {
			return nil, nil, err
		}
		live, err := s.from.SubjectVersions(ctx, subject)
		if err != nil && !isNotFound(err) {
			return nil, nil, err
		}
		for _, number := range all {
			v := version{subject, number}
			deleted[v] = !slices.Contains(live, number)
			if _, ok := s.copied[v]; !ok {
				found, err := s.from.SchemaByVersion(withDeleted, subject, number)
				if err != nil {
					return nil, nil, err
				}
				fresh = append(fresh, found)
			}
		}
	}
	slices.SortStableFunc(fresh, func(a, b sr.SubjectSchema) int { return cmp.Compare(a.ID, b.ID) })
	return fresh, deleted, nil
}

func (s *schemas) sync(ctx context.Context) error {
	if s == nil {
		return nil
	}
	fresh, deleted, err := s.list(ctx)
	if err != nil {
		return fmt.Errorf("reading Kafka's schema registry: %w; check --schema-registry", err)
	}
	for len(fresh) > 0 { // A schema waits for those that it references.
		at := max(0, slices.IndexFunc(fresh, func(v sr.SubjectSchema) bool {
			return !slices.ContainsFunc(v.References, func(r sr.SchemaReference) bool {
				_, ok := s.copied[version{r.Subject, r.Version}]
				return !ok
			})
		}))
		v := fresh[at]
		if err := s.copy(ctx, v); err != nil {
			return fmt.Errorf("copying version %d of subject %q, which has the id %d: %w", v.Version, v.Subject, v.ID, err)
		}
		s.copied[version{v.Subject, v.Version}] = false
		s.checked[v.ID] = true
		fresh = slices.Delete(fresh, at, at+1)
	}
	return s.softDelete(ctx, deleted)
}

// copy registers a version with its id, and gives its subject the compatibility level that it has in Kafka's registry.
func (s *schemas) copy(ctx context.Context, v sr.SubjectSchema) error {
	if set := s.to.SetMode(sr.WithParams(ctx, sr.Force), sr.ModeImport, v.Subject); set[0].Err != nil {
		return set[0].Err
	}
	_, err := s.to.RegisterSchema(ctx, v.Subject, v.Schema, v.ID, v.Version)
	if err = cmp.Or(err, s.to.ResetMode(ctx, v.Subject)[0].Err); err != nil {
		return err
	}
	level := s.from.Compatibility(sr.WithParams(ctx, sr.DefaultToGlobal), v.Subject)[0]
	if isNotFound(level.Err) {
		level = s.from.Compatibility(ctx)[0]
	}
	if level.Err != nil {
		return level.Err
	}
	return s.to.SetCompatibility(ctx, sr.SetCompatibility{Level: level.Level}, v.Subject)[0].Err
}

// softDelete repeats while it makes progress, because a version can be deleted only after those that reference it.
func (s *schemas) softDelete(ctx context.Context, deleted map[version]bool) (failure error) {
	for progress := true; progress; {
		progress = false
		failure = nil
		for v, is := range deleted {
			if !is || s.copied[v] {
				continue
			}
			if err := s.to.DeleteSchema(ctx, v.subject, v.number, sr.SoftDelete); err != nil && !isNotFound(err) {
				failure = fmt.Errorf("deleting version %d of subject %q: %w", v.number, v.subject, err)
			} else {
				s.copied[v], progress = true, true
			}
		}
	}
	return failure
}
