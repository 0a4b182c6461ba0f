package web

import (
	"bytes"
	"cmp"
	"io"
	"net/http"
	"unicode/utf8"

	"github.com/weirflow/weir/api"
	"github.com/weirflow/weir/api/streams"
)

const (
	// maxTransfers is the number of requests that hold records in memory, in each direction.
	maxTransfers = 4
	// maxCommas bounds the memory of a decoded produce request. A record has eight fields.
	maxCommas = 8*streams.MaxRecords + 1
)

// await takes a slot of a semaphore, within the request's time.
func (c *call) await(slots semaphore) error {
	select {
	case slots <- struct{}{}:
		return nil
	case <-c.ctx.Done():
		return api.Errorf(api.CodeUnavailable, "too many requests are transferring records").WithHint("try again in a moment")
	}
}

func produceRecords(s Streams, c *call) (any, error) {
	if err := c.await(c.server.produces); err != nil {
		return nil, err
	}
	defer c.server.produces.free()
	data, err := io.ReadAll(http.MaxBytesReader(c.w, c.r.Body, streams.MaxProduceBytes))
	switch {
	case err != nil:
		return nil, bodyError(err)
	case !utf8.Valid(data): // the decoder would replace the invalid bytes
		return nil, invalid("the request body is not valid UTF-8").WithHint("send binary data in key_base64 and value_base64")
	case countCommas(data) > maxCommas:
		return nil, api.Errorf(api.CodeTooLarge, "the request has more than %d records and headers", streams.MaxRecords).WithHint("split it")
	}
	var request streams.Produce
	if err := c.decode(bytes.NewReader(data), &request); err != nil {
		return nil, err
	}
	return s.Produce(c.ctx, c.about, request)
}

// countCommas counts the commas outside the strings of a JSON text.
func countCommas(data []byte) (n int) {
	quoted := false
	for i := 0; i < len(data); i++ {
		switch b := data[i]; {
		case b == '\\':
			i++
		case b == '"':
			quoted = !quoted
		case b == ',' && !quoted:
			n++
		}
	}
	return n
}

// awaitRecords waits for records, and only then takes a slot of a semaphore.
func (c *call) awaitRecords(s batchReader, request streams.Fetch, slots semaphore) error {
	if request.WaitMillis < 0 || request.WaitMillis > streams.MaxWaitMillis {
		return invalid("wait_ms %d must be from 0 to %d", request.WaitMillis, streams.MaxWaitMillis)
	}
	if err := s.Await(c.ctx, c.about, request); err != nil {
		return err
	}
	return c.await(slots)
}

func fetchRecords(s Streams, c *call) (any, error) {
	var request streams.Fetch
	if err := c.body(&request); err != nil {
		return nil, err
	}
	if request.Limit = cmp.Or(request.Limit, 100); request.Limit < 0 || request.Limit > streams.MaxRecords {
		return nil, invalid("limit %d must be from 1 to %d", request.Limit, streams.MaxRecords)
	}
	if err := c.awaitRecords(s, request, c.server.fetches); err != nil {
		return nil, err
	}
	defer c.server.fetches.free()
	fetched, err := s.Fetch(c.about, request)
	if err == nil {
		c.answer(fetched) // while it holds the slot
	}
	return nil, err
}
