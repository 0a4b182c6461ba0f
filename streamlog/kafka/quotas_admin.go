package kafka

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var quotaEntityTypes = []string{"user", "client-id"}

// part returns the field for a type of entity, or nil.
func (k *quotaKey) part(entityType string) *string {
	return map[string]*string{"user": &k.User, "client-id": &k.Client}[entityType]
}

func quotaName(name *string) string {
	if name == nil {
		return defaultName
	}
	return exactName + *name
}

func (r *request) alterClientQuotas(req *kmsg.AlterClientQuotasRequest) kmsg.Response {
	resp := kmsg.NewPtrAlterClientQuotasResponse()
	for _, e := range req.Entries {
		put, err := quotaChanges(e)
		if err == nil {
			err = r.administer(Manage, "*", fmt.Sprintf("%s", put), req.ValidateOnly, func() error { return r.storeQuotas(put, req.ValidateOnly) })
		}
		out := kmsg.AlterClientQuotasResponseEntry{ErrorCode: code(err), ErrorMessage: message(err)}
		for _, part := range e.Entity {
			out.Entity = append(out.Entity, kmsg.AlterClientQuotasResponseEntryEntity{Type: part.Type, Name: part.Name})
		}
		resp.Entries = append(resp.Entries, out)
	}
	return resp
}

func quotaChanges(e kmsg.AlterClientQuotasRequestEntry) (map[string][]byte, error) {
	var key quotaKey
	invalid := errorf(kerr.InvalidRequest, "a quota applies to a user, a client-id or both, whose names have at most %d bytes", maxQuotaName)
	for _, entity := range e.Entity {
		part := key.part(entity.Type)
		if part == nil || *part != "" || len(quotaName(entity.Name)) > 1+maxQuotaName {
			return nil, invalid
		}
		*part = quotaName(entity.Name)
	}
	if key == (quotaKey{}) {
		return nil, invalid
	}
	put := map[string][]byte{}
	for _, op := range e.Ops {
		key.Quota = op.Key
		if op.Key != producerRate && op.Key != consumerRate || !op.Remove && !(op.Value >= 1 && op.Value <= math.MaxInt64) {
			return nil, errorf(kerr.InvalidRequest, "the quotas are %s and %s, and must be at least 1", producerRate, consumerRate)
		}
		text, _ := json.Marshal(key) // It has only strings.
		put[string(text)] = nil
		if !op.Remove {
			put[string(text)] = fmt.Appendf(nil, "%.0f", op.Value)
		}
	}
	return put, nil
}

func (r *request) storeQuotas(put map[string][]byte, dryRun bool) error {
	if dryRun {
		return nil
	}
	r.quotas.altering.Lock()
	defer r.quotas.altering.Unlock()
	commit, err := r.log.PutValues(r.ctx, storedQuotas, put)
	if err == nil {
		err = commit.Wait(r.serving) // the change must take effect even if its client has left
	}
	if err != nil {
		return err
	}
	return r.quotas.load(r.log)
}

func (r *request) describeClientQuotas(req *kmsg.DescribeClientQuotasRequest) kmsg.Response {
	if len(req.Components) > len(quotaEntityTypes) {
		return &kmsg.DescribeClientQuotasResponse{ErrorCode: kerr.InvalidRequest.Code}
	}
	values := map[quotaKey][]kmsg.DescribeClientQuotasResponseEntryValue{}
	for key, rate := range *r.quotas.rates.Load() {
		if entity := (quotaKey{User: key.User, Client: key.Client}); !slices.ContainsFunc(req.Components, entity.fails) {
			values[entity] = append(values[entity], kmsg.DescribeClientQuotasResponseEntryValue{Key: key.Quota, Value: rate})
		}
	}
	resp := &kmsg.DescribeClientQuotasResponse{Entries: []kmsg.DescribeClientQuotasResponseEntry{}}
	for entity, list := range values {
		out := kmsg.DescribeClientQuotasResponseEntry{Values: list}
		for _, entityType := range quotaEntityTypes {
			if name, exact := strings.CutPrefix(*entity.part(entityType), exactName); exact {
				out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: entityType, Name: &name})
			} else if name == defaultName {
				out.Entity = append(out.Entity, kmsg.DescribeClientQuotasResponseEntryEntity{Type: entityType})
			}
		}
		if !req.Strict || len(out.Entity) == len(req.Components) {
			resp.Entries = append(resp.Entries, out)
		}
	}
	return resp
}

// fails reports whether an entity does not match a filter.
func (k *quotaKey) fails(c kmsg.DescribeClientQuotasRequestComponent) bool {
	part := k.part(c.EntityType)
	return part == nil || *part == "" || c.MatchType != kmsg.QuotasMatchTypeAny && *part != quotaName(c.Match)
}
