package stage

import (
	"fmt"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"

	"github.com/weirflow/weir/beam/fnapi"
)

// cacheToken lets a worker reuse the state that it has read and written for a shard's keys. A token is valid for one
// worker, as long as every bundle of the shard runs on that worker and succeeds.
type cacheToken struct {
	worker *fnapi.Worker
	token  []byte
}

// cacheTokensFor returns the cache tokens for a shard's bundle on worker w.
func (k *keyedState) cacheTokensFor(shardIndex int, w *fnapi.Worker) []*fnpb.ProcessBundleRequest_CacheToken {
	c := &k.cacheTokens[shardIndex]
	if c.worker != w {
		// A worker outlives job attempts and serves all subtasks, so the token includes both.
		k.lastToken++
		*c = cacheToken{w, fmt.Appendf(nil, "%s/%d/%d/%d", k.o.Operator, k.o.Attempt, k.o.Subtask, k.lastToken)}
	}
	return []*fnpb.ProcessBundleRequest_CacheToken{{
		Type:  &fnpb.ProcessBundleRequest_CacheToken_UserState_{UserState: &fnpb.ProcessBundleRequest_CacheToken_UserState{}},
		Token: c.token,
	}}
}

// dropCacheTokens invalidates all tokens after a bundle has failed, because its worker may have cached uncommitted writes.
func (k *keyedState) dropCacheTokens() { clear(k.cacheTokens) }
