package layered

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"time"
)

// MaxProgram is the greatest size in bytes of a file in Layer.Programs.
const MaxProgram = 64 << 20

func copyLink(to, from string) error {
	target, err := os.Readlink(from)
	if err != nil {
		return err
	}
	return os.Symlink(target, to)
}

// copyFile keeps the time, by which Python recognises the source of a compiled module.
func copyFile(to, from string, info fs.FileInfo) error {
	f, err := os.Open(from)
	if err != nil {
		return err
	}
	defer f.Close()
	if err := write(to, f, info.Mode()); err != nil {
		return err
	}
	return os.Chtimes(to, time.Time{}, info.ModTime())
}

// copyProgram makes a text name another prefix.
func copyProgram(to, from string, info fs.FileInfo, oldPrefix, newPrefix string) error {
	if info.Size() > MaxProgram {
		return &Conflict{fmt.Sprintf("the script %.200q is larger than %d MiB", info.Name(), MaxProgram>>20)}
	}
	text, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	text = bytes.ReplaceAll(text, []byte(oldPrefix), []byte(newPrefix))
	return write(to, bytes.NewReader(text), info.Mode())
}

func write(path string, content io.Reader, mode fs.FileMode) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, mode.Perm())
	if err != nil {
		return err
	}
	_, err = io.Copy(f, content)
	return errors.Join(err, f.Sync(), f.Close())
}
