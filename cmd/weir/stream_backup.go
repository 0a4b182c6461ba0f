package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/weirflow/weir/api/client"
	"github.com/weirflow/weir/internal/backup"
	"github.com/weirflow/weir/internal/base/atomicfile"
	"github.com/weirflow/weir/streamlog"
)

func newStreamBackupCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "backup FILE", Short: "Save all streams and committed offsets to a file", Args: exactly(1, "a file, or - for standard output"),
		Long: `Backup saves all streams as of one moment, while producers and consumers continue. It includes the records that are in
a bucket. The file must not exist, and appears only when the backup is complete and its checksums are correct.`,
		Example: `  weir stream backup streams.tar
  weir stream backup - | zstd > streams.tar.zst`}
	cmd.RunE = addClusterFlags(cmd).with(func(ctx context.Context, cl *client.Client, cmd *cobra.Command, args []string) error {
		download := func(to io.Writer) error {
			return cl.BackupStreams(ctx, func(from io.Reader) error { return streamlog.VerifyBackup(io.TeeReader(from, to)) })
		}
		if args[0] == "-" {
			return download(cmd.OutOrStdout())
		}
		if err := createDurably(args[0], download); err != nil {
			return err
		}
		fmt.Fprintf(cmd.ErrOrStderr(), "saved and verified %s\n", args[0])
		return nil
	})
	return cmd
}

// createDurably creates a file that has its name only after it has been written and synced.
func createDurably(name string, write func(io.Writer) error) error {
	checkAbsent := func() error {
		if _, err := os.Lstat(name); err == nil {
			return fmt.Errorf("%s already exists; choose another name, or delete it", name)
		}
		return nil
	}
	if err := checkAbsent(); err != nil {
		return err
	}
	return atomicfile.Write(name, 0o600, func(w io.Writer) error {
		if f, ok := w.(*os.File); ok {
			w = &syncingWriter{file: f}
		}
		return errors.Join(write(w), checkAbsent())
	})
}

// syncingWriter syncs a file every few megabytes. One large sync at the end would stall the commits of a server that
// uses the same disk.
type syncingWriter struct {
	file     *os.File
	unsynced int
}

func (w *syncingWriter) Write(p []byte) (int, error) {
	const bytesPerSync = 8 << 20
	n, err := w.file.Write(p)
	w.unsynced += n
	if err != nil || w.unsynced < bytesPerSync {
		return n, err
	}
	w.unsynced = 0
	return n, w.file.Sync()
}

func newStreamRestoreCmd() *cobra.Command {
	cmd := &cobra.Command{Use: "restore FILE", Short: "Restore a backup into the data directory of a stopped agent", Args: exactly(1, "a file, or - for standard input"),
		Long: `Restore runs on the agent's machine, as the agent's user. The directory streams in the data directory must be empty
or missing. Afterwards, start the agent and restart its clients, whose positions may be beyond the restored records.`,
		Example: `  weir stream restore streams.tar --data-dir weir-data
  zstd -dc streams.tar.zst | weir stream restore - --data-dir weir-data`}
	dataDir := cmd.Flags().String("data-dir", "", "the agent's data `DIR`; required")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if *dataDir == "" {
			return misuse("--data-dir is required")
		}
		in, err := openInput(cmd, args[0])
		if err != nil {
			return err
		}
		defer in.Close()
		archive := bufio.NewReader(interruptible(cmd.Context(), in))
		if whole, err := backup.IsClusterArchive(archive); err != nil {
			return err
		} else if whole {
			return fmt.Errorf("%s is the backup of a whole cluster; use weir backup restore", args[0])
		}
		dir := filepath.Join(*dataDir, "streams")
		restored, err := streamlog.Restore(streamlog.Options{Dir: dir}, archive)
		if err != nil {
			return fmt.Errorf("restoring %s into %s: %w", args[0], dir, err)
		}
		fmt.Fprintf(cmd.OutOrStdout(), "streams restored into %s: %d\n", dir, len(restored))
		return nil
	}
	return cmd
}

// interruptible returns a reader that fails when ctx ends, even while in blocks.
func interruptible(ctx context.Context, in io.Reader) io.Reader {
	r, w := io.Pipe()
	context.AfterFunc(ctx, func() { w.CloseWithError(ctx.Err()) })
	go func() {
		_, err := io.Copy(w, in)
		w.CloseWithError(err)
	}()
	return r
}
