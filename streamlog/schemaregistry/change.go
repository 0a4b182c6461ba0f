package schemaregistry

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/sr"
)

// The modes of a subject.
const (
	readWrite = "READWRITE"
	readOnly  = "READONLY"
	importing = "IMPORT"
)

var (
	modes  = []string{readWrite, readOnly, importing}
	levels = []string{"NONE", "BACKWARD", "BACKWARD_TRANSITIVE", "FORWARD", "FORWARD_TRANSITIVE", "FULL", "FULL_TRANSITIVE"}
)

const maxSubject = 1024

func checkSubject(subject string) error {
	switch {
	case len(subject) > maxSubject || !utf8.ValidString(subject) || strings.ContainsFunc(subject, unicode.IsControl):
		return errorf(sr.ErrInvalidSubject, "the name of a subject must be one line of up to %d bytes", maxSubject)
	case strings.HasPrefix(subject, ":."):
		return errorf(sr.ErrInvalidSubject, "the subject %q names a schema context, and contexts are not supported", subject)
	}
	return nil
}

// register adds a version, unless the subject has the schema. v has an id, and perhaps a number, only in an import.
func (c *catalog) register(put change, v version, d definition) (version, error) {
	s, err := c.compile(&d)
	if err = cmp.Or(checkSubject(v.Subject), err); err != nil {
		return v, err
	}
	if known, ok := c.find(v.Subject, d.Digest, false); ok && cmp.Or(v.ID, known.ID) == known.ID && cmp.Or(v.Number, known.Number) == known.Number {
		return known, nil
	}
	next := 1
	if all := c.subjects[v.Subject]; all != nil {
		next = all[len(all)-1].Number + 1
	}
	switch mode := c.setting(modeKey, v.Subject); {
	case mode == readOnly:
		return v, errReadOnly(v.Subject)
	case (mode == importing) != (v.ID != 0), mode != importing && cmp.Or(v.Number, next) != next:
		return v, errorf(sr.ErrOperationNotPermitted, "subject %q has the mode %s, and a request has an id and a version only in the mode IMPORT", v.Subject, mode)
	case mode != importing:
		if faults := c.incompatibilities(v.Subject, s, nil); faults != nil {
			return v, errorf(sr.ErrIncompatibleSchema, "the schema is incompatible with subject %q, whose compatibility level is %s: %s",
				v.Subject, c.setting(configKey, v.Subject), strings.Join(faults, "; "))
		}
		v.ID = c.idOf(d.Digest)
	}
	v.Number = cmp.Or(v.Number, next)
	if v.ID > math.MaxInt32 || v.Number > math.MaxInt32 {
		return v, errorf(sr.ErrOperationNotPermitted, "an id or a version must not exceed %d", math.MaxInt32)
	} else if other, taken := c.schemas[v.ID]; taken && other.Digest != d.Digest {
		return v, errorf(sr.ErrOperationNotPermitted, "the id %d belongs to another schema", v.ID)
	} else if other, err := c.version(v.Subject, v.Number, true); err == nil && other.ID != v.ID {
		return v, errorf(sr.ErrOperationNotPermitted, "version %d of subject %q is the schema with the id %d", v.Number, v.Subject, other.ID)
	}
	if c.schemas[v.ID].Schema == "" {
		put.set(schemaKey+strconv.Itoa(v.ID), d)
	}
	put.set(v.key(), v)
	put.set(lastIDKey, max(c.lastID, v.ID))
	return v, nil
}

func errReadOnly(subject string) error {
	return errorf(sr.ErrOperationNotPermitted, "subject %q has the mode READONLY; change that with PUT /mode", subject)
}

// idOf returns the lowest id that has a digest, or else an unused one.
func (c *catalog) idOf(digest string) int {
	found := c.lastID + 1
	for id, d := range c.schemas {
		if d.Digest == digest {
			found = min(found, id)
		}
	}
	return found
}

// incompatibilities checks a schema against some versions or, if there are none, against those that the subject's level selects.
func (c *catalog) incompatibilities(subject string, s schema, against []version) (faults []string) {
	level, transitive := strings.CutSuffix(c.setting(configKey, subject), "_TRANSITIVE")
	if against == nil {
		if against, _ = c.versions(subject, false); !transitive && against != nil { // A new subject accepts any schema.
			against = against[len(against)-1:]
		}
	}
	for i := len(against) - 1; i >= 0 && faults == nil && level != "NONE"; i-- {
		old, err := c.compiled(against[i].ID)
		if err != nil {
			return []string{err.Error()}
		}
		if err := s.reads(old); err != nil && level != "FORWARD" {
			faults = append(faults, fmt.Sprintf("it cannot read the records of version %d: %v", against[i].Number, err))
		}
		if err := old.reads(s); err != nil && level != "BACKWARD" {
			faults = append(faults, fmt.Sprintf("version %d cannot read its records: %v", against[i].Number, err))
		}
	}
	return faults
}

// remove deletes some versions of one subject. A soft deletion keeps their schemas readable by id.
func (c *catalog) remove(put change, versions []version, permanent bool) error {
	subject := versions[0].Subject
	if c.setting(modeKey, subject) == readOnly {
		return errReadOnly(subject)
	}
	remains := func(v version) bool { return !slices.Contains(versions, v) }
	for _, v := range versions {
		if referrers := c.referrers(v, permanent); slices.ContainsFunc(referrers, remains) {
			by := referrers[slices.IndexFunc(referrers, remains)]
			return errorf(sr.ErrReferenceExists, "version %d of subject %q references version %d of subject %q; delete it first",
				by.Number, by.Subject, v.Number, subject)
		}
	}
	used := map[int]bool{}
	for _, v := range c.all("", true) {
		used[v.ID] = used[v.ID] || remains(v)
	}
	for _, v := range versions {
		v.Deleted = true
		if !permanent {
			put.set(v.key(), v)
		} else {
			put[v.key()] = nil
			if !used[v.ID] {
				put.set(schemaKey+strconv.Itoa(v.ID), definition{Digest: c.schemas[v.ID].Digest})
			}
		}
	}
	if !slices.ContainsFunc(c.subjects[subject], func(v version) bool { return remains(v) && !v.Deleted }) {
		put[configKey+subject], put[modeKey+subject] = nil, nil
	}
	return nil
}

func (c *catalog) removeSubject(put change, subject string, permanent bool) (numbers []int, _ error) {
	all, err := c.versions(subject, true)
	live, _ := c.versions(subject, false)
	switch {
	case err != nil:
		return nil, err
	case permanent && live != nil:
		return nil, errorf(sr.ErrSubjectNotSoftDeleted, "delete subject %q without permanent=true first", subject)
	case !permanent && live == nil:
		return nil, errorf(sr.ErrSubjectSoftDeleted, "subject %q is already deleted; add permanent=true to delete it permanently", subject)
	case !permanent:
		all = live
	}
	return numbersOf(all), c.remove(put, all, permanent)
}

func (c *catalog) removeVersion(put change, subject string, number int, permanent bool) (int, error) {
	v, err := c.version(subject, number, true)
	switch {
	case err != nil:
		return 0, err
	case permanent && !v.Deleted:
		return 0, errorf(sr.ErrSchemaVersionNotSoftDeleted, "delete version %d of subject %q without permanent=true first", v.Number, subject)
	case !permanent && v.Deleted:
		return 0, errorf(sr.ErrSchemaVersionSoftDeleted, "version %d of subject %q is already deleted; add permanent=true to delete it permanently", v.Number, subject)
	}
	return v.Number, c.remove(put, []version{v}, permanent)
}

func numbersOf(versions []version) (numbers []int) {
	for _, v := range versions {
		numbers = append(numbers, v.Number)
	}
	return numbers
}
