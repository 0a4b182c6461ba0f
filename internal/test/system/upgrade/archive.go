package upgrade

import (
	"archive/tar"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/klauspost/compress/zstd"
)

// Pack writes folders of dir into an archive, with the times of files.
func Pack(name, dir string, folders ...string) (err error) {
	f, err := os.Create(name)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	z, err := zstd.NewWriter(f, zstd.WithEncoderLevel(zstd.SpeedBestCompression), zstd.WithWindowSize(8<<20))
	if err != nil {
		return err
	}
	t := tar.NewWriter(z)
	for _, folder := range folders {
		err := filepath.WalkDir(filepath.Join(dir, folder), func(name string, d os.DirEntry, err error) error {
			if err != nil {
				return err
			}
			info, err := d.Info()
			if err != nil {
				return err
			}
			rel, err := filepath.Rel(dir, name)
			if err != nil {
				return err
			}
			h := &tar.Header{Name: filepath.ToSlash(rel), Mode: 0o755, ModTime: info.ModTime(), Typeflag: tar.TypeDir}
			if d.Type().IsRegular() {
				h.Typeflag = tar.TypeReg
				h.Mode = 0o644
				h.Size = info.Size()
			}
			if err := t.WriteHeader(h); err != nil || h.Typeflag == tar.TypeDir {
				return err
			}
			in, err := os.Open(name)
			if err != nil {
				return err
			}
			defer in.Close()
			_, err = io.Copy(t, in)
			return err
		})
		if err != nil {
			return err
		}
	}
	return errors.Join(t.Close(), z.Close())
}

// Unpack writes an archive's files below dir.
func Unpack(name, dir string) error {
	f, err := os.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	z, err := zstd.NewReader(f)
	if err != nil {
		return err
	}
	defer z.Close()
	return extract(z, dir)
}

// extract writes the files of a tar archive below dir.
func extract(from io.Reader, dir string) error {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return err
	}
	defer root.Close()
	for t := tar.NewReader(from); ; {
		h, err := t.Next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		to := filepath.FromSlash(h.Name)
		switch h.Typeflag {
		case tar.TypeDir:
			if err := root.MkdirAll(to, 0o755); err != nil {
				return err
			}
			continue
		case tar.TypeReg:
		default:
			continue
		}
		out, err := root.Create(to)
		if err != nil {
			return err
		}
		_, err = io.Copy(out, t)
		if err := errors.Join(err, out.Close(), root.Chtimes(to, h.ModTime, h.ModTime)); err != nil {
			return err
		}
	}
}
