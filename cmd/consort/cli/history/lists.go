package history

import (
	"bytes"
	"cmp"
	"errors"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/filelist"
)

// List is a list of names that many steps can have, such as the files of a directory. A long list is stored in pieces,
// each under its hash. The names decide where a piece ends, so a list that grows keeps its other pieces.
type List struct {
	Names  []string `json:"names,omitempty"` // or
	Pieces []string `json:"pieces,omitempty"`
}

const (
	mostInline   = 32
	averagePiece = 512
)

// Expand returns the names of a list. The caller must not change them. The names of a lost piece are missing, which
// makes files look new or unknown.
func (r *Record) Expand(l List) []string {
	names := l.Names
	for _, hash := range l.Pieces {
		if text, _ := os.ReadFile(r.pieceFile(hash)); pieceHash(text) == hash {
			names = append(names, strings.Split(string(text), "\x00")...)
		}
	}
	return names
}

func (r *Record) pieceFile(hash string) string { return r.path(filepath.Join("lists", hash)) }

func pieceHash(text []byte) string { return filelist.Hash(text)[:16] }

// shareLists replaces the long lists of a step by their pieces.
func (r *Record) shareLists(h *head, b *body) error {
	err := os.MkdirAll(r.pieceFile(""), 0o700)
	share := func(l List) List {
		shared, problem := r.share(l)
		err = cmp.Or(err, problem)
		h.Pieces = append(h.Pieces, shared.Pieces...)
		return shared
	}

	b.Index = share(b.Index)
	for family, l := range b.Inputs.Present {
		b.Inputs.Present[family] = share(l)
	}
	if b.Submission != nil {
		b.Submission.Sent = share(b.Submission.Sent)
	}
	return err
}

func (r *Record) share(l List) (shared List, _ error) {
	if len(l.Names) <= mostInline {
		return l, nil
	}
	start := 0
	for i, name := range l.Names {
		if crc32.ChecksumIEEE([]byte(name))%averagePiece != 0 && i+1 < len(l.Names) {
			continue
		}
		text := []byte(strings.Join(l.Names[start:i+1], "\x00"))
		hash := pieceHash(text)
		if err := writePiece(r.pieceFile(hash), text); err != nil {
			return l, err
		}
		shared.Pieces = append(shared.Pieces, hash)
		start = i + 1
	}
	return shared, nil
}

// writePiece needs neither a sync nor a lock: the hash reveals damage, and all writers write the same bytes.
func writePiece(path string, text []byte) error {
	if stored, _ := os.ReadFile(path); bytes.Equal(stored, text) {
		return os.Chtimes(path, time.Now(), time.Now()) // see removeUnusedPieces
	}
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Truncate(int64(len(text))), f.Close())
}

// removeUnusedPieces spares the recent ones, which can belong to steps that this command has not seen.
func (r *Record) removeUnusedPieces() {
	isUsed := map[string]bool{}
	for _, e := range r.entries {
		for _, hash := range e.Pieces {
			isUsed[hash] = true
		}
	}
	files, _ := os.ReadDir(r.pieceFile("")) // what stays only takes space
	for _, f := range files {
		if isUsed[f.Name()] {
			continue
		}
		if info, err := f.Info(); err == nil && r.opened.Sub(info.ModTime()) > time.Hour {
			_ = os.Remove(r.pieceFile(f.Name()))
		}
	}
}
