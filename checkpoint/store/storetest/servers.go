//go:build integration

package storetest

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob"
	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

// Server is a server that implements a cloud storage protocol.
type Server struct {
	Name string
	// Bucket creates a bucket.
	Bucket func(ctx context.Context, name string) error
	// Location returns the URL of a directory in a bucket.
	Location func(bucket, folder string) string
	// Files indicates that the server supports only the file connectors, not checkpoints.
	Files bool
}

// Azurite's account is the same everywhere (Azurite's README, "Default Storage Account").
const (
	azureAccount = "devstoreaccount1"
	azureKey     = "Eby8vdM02xNOcqFlqUwJPLlmEtlCDXJ1OUzFT50uSRZ6IFsuFq2UVErCz4I6tq/K1SZFPTOtr/KBHBeksoGMGw=="
)

// Servers returns the servers that scripts/stores/servers has started, whose addresses are in WEIR_STORES. Credentials
// come from the environment, as they do for a job.
func Servers(t *testing.T) []Server {
	at := strings.Fields(os.Getenv("WEIR_STORES"))
	if len(at) != 4 {
		t.Fatal("WEIR_STORES must contain the four addresses that scripts/stores/servers prints; make integration sets it")
	}
	for name, value := range map[string]string{"AWS_ACCESS_KEY_ID": "weir", "AWS_SECRET_ACCESS_KEY": "weirweir",
		"AZURE_STORAGE_ACCOUNT": azureAccount, "AZURE_STORAGE_KEY": azureKey, "STORAGE_EMULATOR_HOST": at[2]} {
		t.Setenv(name, value)
	}
	return []Server{
		{Name: "s3", Bucket: func(ctx context.Context, name string) error {
			c, err := minio.New(at[0], &minio.Options{Creds: credentials.NewStaticV4("weir", "weirweir", ""), Region: "us-east-1"})
			if err != nil {
				return err
			}
			return c.MakeBucket(ctx, name, minio.MakeBucketOptions{})
		}, Location: func(bucket, folder string) string {
			return fmt.Sprintf("s3://%s/%s?endpoint=http://%s", bucket, folder, at[0])
		}},
		{Name: "azure", Bucket: func(ctx context.Context, name string) error {
			key, err := azblob.NewSharedKeyCredential(azureAccount, azureKey)
			if err != nil {
				return err
			}
			c, err := azblob.NewClientWithSharedKeyCredential("http://"+at[1]+"/"+azureAccount, key, nil)
			if err != nil {
				return err
			}
			_, err = c.CreateContainer(ctx, name, nil)
			return err
		}, Location: func(bucket, folder string) string {
			return fmt.Sprintf("azblob://%s/%s?protocol=http&domain=%s&localemu=true", bucket, folder, at[1])
		}},
		{Name: "google", Bucket: func(ctx context.Context, name string) error {
			r, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+at[2]+"/storage/v1/b?project=p", strings.NewReader(`{"name":"`+name+`"}`))
			if err != nil {
				return err
			}
			answer, err := http.DefaultClient.Do(r)
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			if answer.StatusCode != http.StatusOK {
				return fmt.Errorf("making a bucket: %s", answer.Status)
			}
			return nil
		}, Location: func(bucket, folder string) string { return fmt.Sprintf("gs://%s/%s", bucket, folder) }},
		{Name: "hdfs", Bucket: func(context.Context, string) error { return nil },
			Location: func(bucket, folder string) string { return fmt.Sprintf("hdfs://%s/%s/%s", at[3], bucket, folder) }, Files: true},
	}
}
