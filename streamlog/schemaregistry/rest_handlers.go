package schemaregistry

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
)

// described is a schema in a response, with those fields of its version that apply.
type described struct {
	Subject string `json:"subject,omitempty"`
	Version int    `json:"version,omitempty"`
	ID      int    `json:"id,omitempty"`
	definition
	Deleted bool `json:"deleted,omitempty"`
}

func (c *catalog) describe(v version, r *request) (described, error) {
	d, err := c.schema(v.ID)
	d.Digest = ""
	if err == nil && d.Type == sr.TypeProtobuf {
		var s schema
		if s, err = c.compiled(v.ID); err == nil && r.query.Get("format") == "serialized" {
			d.Schema, err = s.(*protobufSchema).serialized()
		} else if err == nil {
			d.Schema, err = s.(*protobufSchema).text()
		}
	}
	return described{v.Subject, v.Number, v.ID, d, v.Deleted}, err
}

func constant(response any) func(*catalog, *request) (any, error) {
	return func(*catalog, *request) (any, error) { return response, nil }
}

// page applies the parameters offset and limit. Its result is never nil.
func page[T any](r *request, all []T) []T {
	offset, _ := strconv.Atoi(r.query.Get("offset"))
	all = all[min(max(offset, 0), len(all)):]
	if limit, err := strconv.Atoi(r.query.Get("limit")); err == nil && limit >= 0 {
		all = all[:min(limit, len(all))]
	}
	return append([]T{}, all...)
}

// selected returns the versions that the parameters and the schema id of a request select.
func (c *catalog) selected(r *request) ([]version, error) {
	prefix := strings.TrimPrefix(strings.TrimPrefix(r.query.Get("subjectPrefix"), ":*:"), ":.:")
	all := slices.DeleteFunc(c.all(prefix, r.flag("deleted") || r.flag("deletedOnly")), func(v version) bool {
		return r.id != 0 && v.ID != r.id || r.flag("deletedOnly") && !v.Deleted
	})
	if r.id == 0 {
		return all, nil
	}
	_, err := c.schema(r.id)
	return all, err
}

func listSubjects(c *catalog, r *request) (any, error) {
	versions, err := c.selected(r)
	var names []string
	for _, v := range versions {
		names = append(names, v.Subject)
	}
	return page(r, slices.Compact(names)), err
}

func listUses(c *catalog, r *request) (any, error) {
	versions, err := c.selected(r)
	var uses []sr.SubjectVersion
	for _, v := range versions {
		uses = append(uses, sr.SubjectVersion{Subject: v.Subject, Version: v.Number})
	}
	return page(r, uses), err
}

func listSchemas(c *catalog, r *request) (any, error) {
	versions, err := c.selected(r)
	versions = slices.DeleteFunc(versions, func(v version) bool {
		last, _ := c.version(v.Subject, latest, false) // It is zero for a deleted subject.
		return r.flag("latestOnly") && v != last
	})
	versions, all := page(r, versions), []described{}
	for i := 0; i < len(versions) && err == nil; i++ {
		var d described
		d, err = c.describe(versions[i], r)
		all = append(all, d)
	}
	return all, err
}

func listVersions(c *catalog, r *request) (any, error) {
	all, err := c.versions(r.subject, r.flag("deleted") || r.flag("deletedOnly"))
	return page(r, numbersOf(slices.DeleteFunc(all, func(v version) bool { return r.flag("deletedOnly") && !v.Deleted }))), err
}

func listReferrers(c *catalog, r *request) (any, error) {
	to, err := c.version(r.subject, r.version, true)
	var ids []int
	for _, v := range c.referrers(to, false) {
		ids = append(ids, v.ID)
	}
	slices.Sort(ids)
	return page(r, slices.Compact(ids)), err
}

func getSchema(c *catalog, r *request) (any, error) { return c.describe(version{ID: r.id}, r) }

func getVersion(c *catalog, r *request) (any, error) {
	v, err := c.version(r.subject, r.version, r.flag("deleted"))
	if err != nil {
		return nil, err
	}
	return c.describe(v, r)
}

// textOf reduces a response to the text of its schema, which is sent as it is.
func textOf(get func(*catalog, *request) (any, error)) func(*catalog, *request) (any, error) {
	return func(c *catalog, r *request) (any, error) {
		d, err := get(c, r)
		if err != nil {
			return nil, err
		}
		return []byte(d.(described).Schema), nil
	}
}

func lookUp(c *catalog, r *request) (any, error) {
	if _, err := c.versions(r.subject, r.flag("deleted")); err != nil {
		return nil, err
	}
	if _, err := c.compile(&r.body.definition); err != nil {
		return nil, err
	}
	v, ok := c.find(r.subject, r.body.Digest, r.flag("deleted"))
	if !ok {
		return nil, errorf(sr.ErrSchemaNotFound, "subject %q does not have this schema", r.subject)
	}
	return c.describe(v, r)
}

func testCompatibility(c *catalog, r *request) (any, error) {
	var against []version
	if v, err := c.version(r.subject, r.version, false); err == nil {
		against = []version{v}
	} else if r.version > 0 {
		return nil, err
	}
	s, err := c.compile(&r.body.definition)
	if err != nil {
		return nil, err
	}
	faults := c.incompatibilities(r.subject, s, against)
	return map[string]any{"is_compatible": faults == nil, "messages": append([]string{}, faults...)}, nil
}

func register(c *catalog, r *request, put change) (any, error) {
	v, err := c.register(put, version{Subject: r.subject, Number: r.body.Version, ID: r.body.ID}, r.body.definition)
	return described{Subject: v.Subject, Version: v.Number, ID: v.ID, definition: definition{Type: r.body.Type, Schema: r.body.Schema, References: r.body.References}}, err
}

func deleteSubject(c *catalog, r *request, put change) (any, error) {
	return c.removeSubject(put, r.subject, r.flag("permanent"))
}

func deleteVersion(c *catalog, r *request, put change) (any, error) {
	return c.removeVersion(put, r.subject, r.version, r.flag("permanent"))
}

// setting is the compatibility level or the mode, of a subject or of the registry.
type setting struct {
	prefix string
	// The names of the value in the responses to PUT and to other methods.
	putName, getName string
	values           []string
	invalid, unset   *sr.Error
}

var (
	compatibilitySetting = setting{configKey, "compatibility", "compatibilityLevel", levels, sr.ErrInvalidCompatibilityLevel, sr.ErrSubjectLevelCompatibilityNotConfigured}
	modeSetting          = setting{modeKey, "mode", "mode", modes, sr.ErrInvalidMode, sr.ErrSubjectLevelModeNotConfigured}
)

func (s setting) get(c *catalog, r *request) (any, error) {
	if r.subject != "" && c.settings[s.prefix+r.subject] == "" && !r.flag("defaultToGlobal") {
		return nil, errorf(s.unset, "subject %q has no %s of its own", r.subject, s.putName)
	}
	return map[string]string{s.getName: c.setting(s.prefix, r.subject)}, nil
}

func (s setting) put(c *catalog, r *request, put change) (any, error) {
	value := strings.ToUpper(cmp.Or(r.body.Compatibility, r.body.Mode))
	switch {
	case !slices.Contains(s.values, value):
		return nil, errorf(s.invalid, "%q must be one of %s", s.putName, strings.Join(s.values, ", "))
	case value == importing && !r.flag("force") && (c.subjects[r.subject] != nil || r.subject == "" && len(c.subjects) > 0):
		return nil, errorf(sr.ErrOperationNotPermitted, "there are schemas already; add force=true to import more")
	}
	put[s.prefix+r.subject] = []byte(value)
	return map[string]string{s.putName: value}, nil
}

func (s setting) delete(c *catalog, r *request, put change) (any, error) {
	if r.subject != "" && c.settings[s.prefix+r.subject] == "" {
		return nil, errorf(sr.ErrSubjectNotFound, "subject %q has no %s of its own", r.subject, s.putName)
	}
	put[s.prefix+r.subject] = nil
	return s.get(c, r)
}
