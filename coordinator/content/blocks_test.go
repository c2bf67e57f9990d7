package content_test

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"consort/coordinator/content"
)

// TestLostChecksums: checksums are not synced, so a power cut can leave anything in their place.
func TestLostChecksums(t *testing.T) {
	dir, text := t.TempDir(), strings.Repeat("spectrum", content.SmallFile/4)
	s := openStore(t, dir, content.SpaceLimits{})
	file, err := s.Put(t.Context(), strings.NewReader(text), 1<<30)
	check(t, err)
	path := filepath.Join(dir, "checksums", file.SHA256)
	saved, err := os.ReadFile(path)
	check(t, err)
	for _, left := range [][]byte{nil, saved[:8], make([]byte, len(saved))} {
		check(t, os.WriteFile(path, left, 0o600))
		f, err := s.Open(file.SHA256)
		check(t, err)
		data, err := io.ReadAll(f)
		check(t, f.Close())
		if again, _ := os.ReadFile(path); err != nil || string(data) != text || !bytes.Equal(again, saved) {
			t.Errorf("after %x: %d bytes, checksums %x, %v", left, len(data), again, err)
		}
	}

	check(t, os.Remove(path))
	damage(t, dir, file.SHA256)
	_, err = s.Open(file.SHA256)
	want(t, err, content.ErrCorrupt)
}

func TestReaderFromBeforeTheRepair(t *testing.T) {
	dir, text := t.TempDir(), strings.Repeat("spectrum", content.SmallFile/4)
	s := openStore(t, dir, content.SpaceLimits{})
	sum := put(t, s, text)
	damage(t, dir, sum)
	old, err := s.Open(sum)
	check(t, err)
	defer old.Close()
	put(t, s, text)
	_, err = io.ReadAll(old)
	want(t, err, content.ErrCorrupt)
	_, err = s.Stat(sum)
	check(t, err)
}

// FuzzBlockReader reads from an offset to the end of a file with one wrong bit.
func FuzzBlockReader(f *testing.F) {
	const block = 256 << 10
	f.Add(uint(2*block-1), uint(block), uint(block-1))
	f.Add(uint(2*block), uint(5), uint(2*block))
	f.Add(uint(0), uint(0), uint(0))
	f.Fuzz(func(t *testing.T, last, from, wrong uint) {
		size := last%(4*block) + 1
		from, wrong = from%size, wrong%size
		data, h := bytes.Repeat([]byte("seven b"), int(size/7+1))[:size], content.NewHasher()
		h.Write(data[:from])
		h.Write(data[from:])
		onDisk, found := bytes.Clone(data), false
		onDisk[wrong] ^= 1
		source := &content.Reader{SectionReader: io.NewSectionReader(bytes.NewReader(onDisk), 0, int64(size))}
		r := content.NewBlockReader(source, h.File(), h.Checksums(), func() { found = true })

		got, err := io.ReadAll(io.NewSectionReader(r, int64(from), int64(size)))
		if meets := from/block <= wrong/block; found != meets || (err != nil) != meets || !bytes.HasPrefix(data[from:], got) {
			t.Errorf("%d bytes, damage found: %v, error: %v", len(got), found, err)
		}
	})
}
