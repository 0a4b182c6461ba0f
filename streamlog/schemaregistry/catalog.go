package schemaregistry

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// The prefixes of the stored keys; docs/format/streams.md has their values.
const (
	schemaKey  = "schema/"  // + id
	versionKey = "version/" // + number + "/" + subject
	configKey  = "config/"  // + subject, which is empty for the default
	modeKey    = "mode/"    // likewise
	lastIDKey  = "last/"
)

// change has new values by their keys. Nil deletes a key.
type change map[string][]byte

func (c change) set(key string, value any) {
	c[key], _ = json.Marshal(value) // The values have only strings and numbers.
}

// definition is a schema as a client has sent it.
type definition struct {
	Type       sr.SchemaType        `json:"schemaType,omitempty"`
	Schema     string               `json:"schema"`
	References []sr.SchemaReference `json:"references,omitempty"`
	// Digest is the same for equivalent definitions.
	Digest string `json:"digest,omitempty"`
}

// version is an element of a subject.
type version struct {
	Subject string `json:"-"`
	Number  int    `json:"-"`
	ID      int    `json:"id"`
	Deleted bool   `json:"deleted,omitempty"`
}

func (v version) key() string { return versionKey + strconv.Itoa(v.Number) + "/" + v.Subject }

// latest stands for the highest number among the versions that are not deleted.
const latest = -1

// catalog has the contents of the registry.
type catalog struct {
	// schemas has only the digest of a schema that was deleted permanently.
	schemas  map[int]definition
	subjects map[string][]version // sorted by number
	settings map[string]string    // by key
	lastID   int
	cache    cache
}

func newCatalog() *catalog {
	return &catalog{schemas: map[int]definition{}, subjects: map[string][]version{}, settings: map[string]string{}}
}

func (c *catalog) apply(put change) error {
	for key, value := range put {
		kind, rest, _ := strings.Cut(key, "/")
		digits, subject, _ := strings.Cut(rest, "/")
		number, _ := strconv.Atoi(digits) // for the kinds that have one
		var err error
		switch kind + "/" {
		case schemaKey:
			var d definition
			err = json.Unmarshal(value, &d)
			c.schemas[number] = d
		case versionKey:
			err = c.applyVersion(version{Subject: subject, Number: number}, value)
		case configKey, modeKey:
			c.settings[key] = string(value)
			if value == nil {
				delete(c.settings, key)
			}
		case lastIDKey:
			err = json.Unmarshal(value, &c.lastID)
		default:
			return fmt.Errorf("the key %q is unknown", key)
		}
		if err != nil {
			return fmt.Errorf("the key %q: %w", key, err)
		}
	}
	return nil
}

func (c *catalog) applyVersion(v version, value []byte) (err error) {
	all := c.subjects[v.Subject]
	at, found := slices.BinarySearchFunc(all, v, func(a, b version) int { return cmp.Compare(a.Number, b.Number) })
	if found {
		all = slices.Delete(all, at, at+1)
	}
	if value != nil {
		err = json.Unmarshal(value, &v)
		all = slices.Insert(all, at, v)
	}
	c.subjects[v.Subject] = all
	if len(all) == 0 {
		delete(c.subjects, v.Subject)
	}
	return err
}

// setting returns a subject's compatibility level or mode, or else the registry's.
func (c *catalog) setting(prefix, subject string) string {
	return cmp.Or(c.settings[prefix+subject], c.settings[prefix], map[string]string{configKey: "BACKWARD", modeKey: readWrite}[prefix])
}

// versions returns the versions of a subject, or an error if it has none.
func (c *catalog) versions(subject string, deleted bool) ([]version, error) {
	all := slices.DeleteFunc(slices.Clone(c.subjects[subject]), func(v version) bool { return v.Deleted && !deleted })
	if len(all) == 0 {
		return nil, errorf(sr.ErrSubjectNotFound, "there is no subject %q", subject)
	}
	return all, nil
}

func (c *catalog) version(subject string, number int, deleted bool) (version, error) {
	all, err := c.versions(subject, deleted)
	for _, v := range slices.Backward(all) {
		if v.Number == number || number == latest && !v.Deleted {
			return v, nil
		}
	}
	return version{}, cmp.Or(err, errorf(sr.ErrVersionNotFound, "subject %q does not have that version", subject))
}

// all returns the versions of all subjects with a prefix, in order.
func (c *catalog) all(prefix string, deleted bool) (all []version) {
	for _, subject := range slices.Sorted(maps.Keys(c.subjects)) {
		for _, v := range c.subjects[subject] {
			if strings.HasPrefix(subject, prefix) && (deleted || !v.Deleted) {
				all = append(all, v)
			}
		}
	}
	return all
}

func (c *catalog) schema(id int) (definition, error) {
	if d := c.schemas[id]; d.Schema != "" {
		return d, nil
	}
	return definition{}, errorf(sr.ErrSchemaNotFound, "there is no schema with the id %d", id)
}

// find returns the latest version of a subject whose schema has a digest.
func (c *catalog) find(subject, digest string, deleted bool) (version, bool) {
	for _, v := range slices.Backward(c.subjects[subject]) {
		if c.schemas[v.ID].Digest == digest && (deleted || !v.Deleted) {
			return v, true
		}
	}
	return version{}, false
}

// referrers returns the versions whose schemas reference a version.
func (c *catalog) referrers(to version, deleted bool) []version {
	return slices.DeleteFunc(c.all("", deleted), func(v version) bool {
		return !slices.ContainsFunc(c.schemas[v.ID].References, func(r sr.SchemaReference) bool { return r.Subject == to.Subject && r.Version == to.Number })
	})
}
