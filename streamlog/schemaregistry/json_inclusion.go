package schemaregistry

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math/big"
	"reflect"
	"slices"

	"github.com/santhosh-tekuri/jsonschema/v6"
)

// inclusion checks that a reader's JSON Schema accepts every value that a writer's accepts. The problem has no general
// solution of practical cost, so the check is conservative: it rejects what it cannot prove. As in Confluent's registry,
// a property with a default may become required, and the branches of oneOf are taken to be disjoint.
type inclusion struct {
	// open has the pairs that are being compared, which a recursive schema meets again.
	open  map[[2]*jsonschema.Schema]bool
	steps int
}

const maxInclusionSteps = 200_000

var (
	anything = &jsonschema.Schema{}
	nothing  = &jsonschema.Schema{Bool: new(false)}
)

// subschema converts the value of a keyword that may be absent or a boolean.
func subschema(value any) *jsonschema.Schema {
	if s, _ := value.(*jsonschema.Schema); s != nil {
		return s
	} else if value == false {
		return nothing
	}
	return anything
}

func isNothing(s *jsonschema.Schema) bool { return s.Bool != nil && !*s.Bool }

// conjuncts returns the schemas that a value must satisfy besides the schema's own keywords.
func conjuncts(s *jsonschema.Schema) []*jsonschema.Schema {
	all := append(slices.Clip(s.AllOf), s.Ref, s.RecursiveRef)
	if s.DynamicRef != nil {
		all = append(all, s.DynamicRef.Ref)
	}
	return slices.DeleteFunc(all, func(s *jsonschema.Schema) bool { return s == nil })
}

func (c *inclusion) check(path string, w, r *jsonschema.Schema) (err error) {
	pair := [2]*jsonschema.Schema{w, r}
	c.steps++
	if c.steps > maxInclusionSteps {
		return errors.New("the schemas are too complex to compare; set the subject's compatibility level to NONE")
	} else if r == anything || isNothing(w) || c.open[pair] {
		return nil
	}
	c.open[pair] = true
	defer delete(c.open, pair)
	if values := valuesOf(w); values != nil && r != nothing {
		for _, v := range values {
			if r.Validate(v) != nil {
				return fmt.Errorf("%s does not allow the value %v", path, v)
			}
		}
		return nil
	}
	if err = c.checkParts(path, w, r); err == nil {
		return nil
	}
	// It also suffices that one conjunct of the writer is included, or all alternatives of one choice.
	for _, part := range conjuncts(w) {
		if err = c.check(path, part, r); err == nil {
			return nil
		}
	}
	for _, choice := range [][]*jsonschema.Schema{w.AnyOf, w.OneOf} {
		for i, branch := range choice {
			if err = c.check(path, branch, r); err != nil {
				break
			} else if i == len(choice)-1 {
				return nil
			}
		}
	}
	return err
}

// valuesOf returns the values of enum or const, or nil.
func valuesOf(s *jsonschema.Schema) []any {
	if s.Const != nil {
		return []any{*s.Const}
	} else if s.Enum != nil {
		return s.Enum.Values
	}
	return nil
}

// checkParts checks the reader's keywords for each type that the writer allows.
func (c *inclusion) checkParts(path string, w, r *jsonschema.Schema) error {
	for _, part := range conjuncts(r) {
		if err := c.check(path, w, part); err != nil {
			return err
		}
	}
	if isNothing(r) || valuesOf(r) != nil {
		return fmt.Errorf("%s is not allowed, or only with certain values", path)
	} else if err := c.checkUnchanged(path, w, r); err != nil {
		return err
	}
	for _, typ := range typesOf(w) {
		if allowed := typesOf(r); !slices.Contains(allowed, typ) && (typ != "integer" || !slices.Contains(allowed, "number")) {
			return fmt.Errorf("%s does not allow the type %s", path, typ)
		} else if err := cmp.Or(c.checkType(path, typ, w, r), c.checkChoice(path, typ, w, r.AnyOf), c.checkChoice(path, typ, w, r.OneOf)); err != nil {
			return err
		}
	}
	return nil
}

func typesOf(s *jsonschema.Schema) []string {
	if s.Types == nil {
		return []string{"null", "boolean", "number", "string", "array", "object"}
	}
	return s.Types.ToStrings()
}

// checkChoice looks for a branch that includes the writer's values of one type.
func (c *inclusion) checkChoice(path, typ string, w *jsonschema.Schema, branches []*jsonschema.Schema) (err error) {
	if len(branches) > 0 && len(typesOf(w)) > 1 {
		narrowed := *w
		narrowed.Types = new(jsonschema.Types)
		narrowed.Types.Add(typ)
		w = &narrowed
	}
	for _, branch := range branches {
		if err = c.check(path, w, branch); err == nil {
			return nil
		}
	}
	return err
}

// checkUnchanged requires the writer to have each of the reader's keywords for which there is no better rule.
func (c *inclusion) checkUnchanged(path string, w, r *jsonschema.Schema) error {
	type pair struct {
		keyword string
		w, r    *jsonschema.Schema
	}
	pairs := []pair{{"not", w.Not, r.Not}, {"if", w.If, r.If}, {"then", w.Then, r.Then}, {"else", w.Else, r.Else}, {"contains", w.Contains, r.Contains},
		{"propertyNames", w.PropertyNames, r.PropertyNames}, {"unevaluatedItems", w.UnevaluatedItems, r.UnevaluatedItems},
		{"unevaluatedProperties", w.UnevaluatedProperties, r.UnevaluatedProperties}}
	for name, s := range r.DependentSchemas {
		pairs = append(pairs, pair{"dependentSchemas", w.DependentSchemas[name], s})
	}
	for name, dependency := range r.Dependencies {
		if s, ok := dependency.(*jsonschema.Schema); ok {
			before, _ := w.Dependencies[name].(*jsonschema.Schema)
			pairs = append(pairs, pair{"dependencies", before, s})
		} else if !reflect.DeepEqual(dependency, w.Dependencies[name]) {
			pairs = append(pairs, pair{"dependencies", nil, anything})
		}
	}
	for name, required := range r.DependentRequired {
		if !slices.Equal(required, w.DependentRequired[name]) {
			pairs = append(pairs, pair{"dependentRequired", nil, anything})
		}
	}
	for _, p := range pairs {
		if p.r != nil && (p.w == nil || c.check(path, p.w, p.r) != nil || c.check(path, p.r, p.w) != nil) {
			return fmt.Errorf("%s has a new or changed %s", path, p.keyword)
		}
	}
	return nil
}

func atLeast(w, r *int) bool { return r == nil || *r == 0 || w != nil && *w >= *r }
func atMost(w, r *int) bool  { return r == nil || w != nil && *w <= *r }

// within reports whether the writer's bounds imply the reader's. sign is 1 for lower bounds, and -1 for upper ones.
func within(sign int, inclusive, exclusive, readerInclusive, readerExclusive *big.Rat) bool {
	reaches := func(w, r *big.Rat, margin int) bool { return w != nil && sign*w.Cmp(r) >= margin }
	return (readerInclusive == nil || reaches(inclusive, readerInclusive, 0) || reaches(exclusive, readerInclusive, 0)) &&
		(readerExclusive == nil || reaches(inclusive, readerExclusive, 1) || reaches(exclusive, readerExclusive, 0))
}

func (c *inclusion) checkType(path, typ string, w, r *jsonschema.Schema) (err error) {
	var holds map[string]bool
	switch typ {
	case "number", "integer":
		holds = map[string]bool{
			"minimum":    within(1, w.Minimum, w.ExclusiveMinimum, r.Minimum, r.ExclusiveMinimum),
			"maximum":    within(-1, w.Maximum, w.ExclusiveMaximum, r.Maximum, r.ExclusiveMaximum),
			"multipleOf": r.MultipleOf == nil || w.MultipleOf != nil && new(big.Rat).Quo(w.MultipleOf, r.MultipleOf).IsInt()}
	case "string":
		holds = map[string]bool{"minLength": atLeast(w.MinLength, r.MinLength), "maxLength": atMost(w.MaxLength, r.MaxLength),
			"format":  r.Format == nil || w.Format != nil && w.Format.Name == r.Format.Name,
			"pattern": r.Pattern == nil || w.Pattern != nil && w.Pattern.String() == r.Pattern.String()}
	case "array":
		holds = map[string]bool{"minItems": atLeast(w.MinItems, r.MinItems), "maxItems": atMost(w.MaxItems, r.MaxItems), "uniqueItems": w.UniqueItems || !r.UniqueItems,
			"minContains": atLeast(w.MinContains, r.MinContains), "maxContains": atMost(w.MaxContains, r.MaxContains)}
		err = c.checkItems(path, w, r)
	case "object":
		holds = map[string]bool{"minProperties": atLeast(w.MinProperties, r.MinProperties), "maxProperties": atMost(w.MaxProperties, r.MaxProperties)}
		err = c.checkProperties(path, w, r)
	}
	for _, keyword := range slices.Sorted(maps.Keys(holds)) {
		if !holds[keyword] {
			return fmt.Errorf("%s has a stricter %s", path, keyword)
		}
	}
	return err
}

// itemsOf returns the schemas of an array's first elements, and that of the others.
func itemsOf(s *jsonschema.Schema) (first []*jsonschema.Schema, rest *jsonschema.Schema) {
	if tuple, ok := s.Items.([]*jsonschema.Schema); ok {
		return tuple, subschema(s.AdditionalItems)
	}
	return s.PrefixItems, cmp.Or(s.Items2020, subschema(s.Items))
}

func (c *inclusion) checkItems(path string, w, r *jsonschema.Schema) (err error) {
	writerFirst, writerRest := itemsOf(w)
	readerFirst, readerRest := itemsOf(r)
	n := max(len(writerFirst), len(readerFirst)) + 1
	writer := slices.Concat(writerFirst, slices.Repeat([]*jsonschema.Schema{writerRest}, n-len(writerFirst)))
	reader := slices.Concat(readerFirst, slices.Repeat([]*jsonschema.Schema{readerRest}, n-len(readerFirst)))
	for i := 0; i < n && err == nil; i++ {
		err = c.check(path+"/items", writer[i], reader[i])
	}
	return err
}

// propertyOf returns the schemas that the value of a property must satisfy.
func propertyOf(s *jsonschema.Schema, name string) (all []*jsonschema.Schema) {
	if p := s.Properties[name]; p != nil {
		all = append(all, p)
	}
	for pattern, p := range s.PatternProperties {
		if pattern.MatchString(name) {
			all = append(all, p)
		}
	}
	if all == nil {
		return append(all, subschema(s.AdditionalProperties))
	}
	return all
}

func patternsOf(s *jsonschema.Schema) map[string]*jsonschema.Schema {
	all := map[string]*jsonschema.Schema{}
	for pattern, p := range s.PatternProperties {
		all[pattern.String()] = p
	}
	return all
}

func (c *inclusion) checkProperties(path string, w, r *jsonschema.Schema) (err error) {
	for _, name := range r.Required {
		if p := r.Properties[name]; !slices.Contains(w.Required, name) && (p == nil || p.Default == nil) {
			return fmt.Errorf("%s requires the property %q, which records may lack", path, name)
		}
	}
	names := slices.AppendSeq(slices.Collect(maps.Keys(w.Properties)), maps.Keys(r.Properties))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		for _, required := range propertyOf(r, name) {
			written := propertyOf(w, name)[0]
			if err := c.check(path+"/properties/"+name, written, required); err != nil && written == anything {
				return fmt.Errorf(`%s adds the property %q, for which records may have any value, because their schema lacks "additionalProperties": false`, path, name)
			} else if err != nil {
				return err
			}
		}
	}
	writerPatterns := patternsOf(w)
	readerPatterns := patternsOf(r)
	others := subschema(w.AdditionalProperties)
	for pattern, p := range readerPatterns {
		err = cmp.Or(err, c.check(path+"/patternProperties/"+pattern, cmp.Or(writerPatterns[pattern], others), p))
	}
	for pattern, p := range writerPatterns {
		err = cmp.Or(err, c.check(path+"/patternProperties/"+pattern, p, cmp.Or(readerPatterns[pattern], subschema(r.AdditionalProperties))))
	}
	return cmp.Or(err, c.check(path+"/additionalProperties", others, subschema(r.AdditionalProperties)))
}
