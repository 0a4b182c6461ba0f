package main

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"os"

	fnpb "github.com/apache/beam/sdks/v2/go/pkg/beam/model/fnexecution_v1"
	"google.golang.org/grpc/metadata"

	"github.com/weirflow/weir/api/rpc"
)

// wishes is the variable that names the directory of a proxy's faults.
const wishes = "CHAOS_WISHES"

// enlist does what the boot program of Beam's containers does: it asks who it is to work for, and has the
// SDK's own flags say so.
func enlist(provision string) error {
	conn, err := rpc.Connect(provision, nil)
	if err != nil {
		return err
	}
	defer conn.Close()
	ctx := metadata.AppendToOutgoingContext(context.Background(), "worker_id", flag.Lookup("id").Value.String())
	r, err := fnpb.NewProvisionServiceClient(conn).GetProvisionInfo(ctx, &fnpb.GetProvisionInfoRequest{})
	if err != nil {
		return err
	}
	control := r.GetInfo().GetControlEndpoint().GetUrl()
	if dir := os.Getenv(wishes); dir != "" {
		if control, err = interpose(control, dir); err != nil {
			return err
		}
	}
	options, err := json.Marshal(r.GetInfo().GetPipelineOptions())
	for name, value := range map[string]string{
		"worker":           "true",
		"logging_endpoint": r.GetInfo().GetLoggingEndpoint().GetUrl(),
		"control_endpoint": control,
		"options":          string(options),
	} {
		err = errors.Join(err, flag.Set(name, value))
	}
	return err
}
