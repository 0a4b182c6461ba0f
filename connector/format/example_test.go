package format_test

import (
	"context"
	"fmt"

	"github.com/weirflow/weir/connector/console"
	"github.com/weirflow/weir/connector/format"
	"github.com/weirflow/weir/connector/slice"
	"github.com/weirflow/weir/flow"
	"github.com/weirflow/weir/sdk"
	"github.com/weirflow/weir/sdk/run"
)

// Upserts are encoded as Avro and read back. A program would use kafka.ToMessages and kafka.Messages in between.
func ExampleReadChanges() {
	type User struct {
		ID   int64 `table:",key"`
		Tags []string
	}
	options := format.Options{"format": "avro", "key.format": "raw"}
	encode, err := format.EncodeChanges[User](options)
	if err != nil {
		panic(err)
	}
	upsert, _ := encode(flow.Change[User]{Row: User{7, []string{"new"}}})
	tombstone, _ := encode(flow.Change[User]{Row: User{ID: 7}, Kind: flow.Deleted})

	p := sdk.New("users")
	changes := sdk.Read(p, format.ReadChanges[User](slice.Of(upsert, tombstone), options))
	sdk.Write(changes, console.Print[flow.Change[User]](nil, nil))
	if err := run.Run(context.Background(), p, run.Options{Parallelism: 1}); err != nil {
		fmt.Println(err)
	}
	// Output:
	// {{7 [new]} updated to}
	// {{7 []} deleted}
}
