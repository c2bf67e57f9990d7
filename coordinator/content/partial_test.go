package content

import (
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"testing"
	"testing/iotest"
)

func TestPartialAfterCrashes(t *testing.T) {
	data := make([]byte, SmallFile+3*blockSize+17)
	_, _ = rand.NewChaCha8([32]byte{}).Read(data)
	const kept = blockSize + 5
	lost := errors.New("the connection is lost")

	for name, c := range map[string]struct {
		damage func(p *Partial) error
		offset int64
	}{
		"bytes after the checkpoint": {func(p *Partial) error {
			return errors.Join(os.Truncate(p.path("data"), 3*blockSize), os.Truncate(p.path("blocks"), 12))
		}, kept},
		"data are shorter":      {func(p *Partial) error { return os.Truncate(p.path("data"), 5) }, 0},
		"checkpoint is damaged": {func(p *Partial) error { return os.Truncate(p.path("checkpoint"), 20) }, 0},
		"data are lost, and the store has a file like them": {func(p *Partial) error {
			_, err := p.store.Put(t.Context(), bytes.NewReader(data[:kept]), kept)
			return errors.Join(err, os.Remove(p.path("data")))
		}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := Open(Config{Dir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			p := s.Partial("a", int64(len(data)))
			err = p.Append(t.Context(), io.MultiReader(bytes.NewReader(data[:kept]), iotest.ErrReader(lost)), nil)
			if !errors.Is(err, lost) || c.damage(p) != nil {
				t.Fatalf("got the error %v, want %v; or the damage failed", err, lost)
			}
			if got, err := p.Received(); err != nil || got.Size != c.offset {
				t.Fatalf("%d bytes count, error %v; want %d", got.Size, err, c.offset)
			}

			err = p.Append(t.Context(), bytes.NewReader(data[c.offset:]), nil)
			if err := errors.Join(err, p.MoveIn(t.Context()), p.MoveIn(t.Context()), p.Remove()); err != nil {
				t.Fatal(err)
			}
			f, err := s.Open(fmt.Sprintf("%x", sha256.Sum256(data)))
			if err != nil {
				t.Fatal(err)
			}
			defer f.Close()
			if got, err := io.ReadAll(f); err != nil || !bytes.Equal(got, data) {
				t.Errorf("read %d bytes with error %v, want the %d that were sent", len(got), err, len(data))
			}
		})
	}
}
