package hashindex

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"encoding/gob"
	"errors"
	"hash/crc32"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"time"

	"consort/shared/filelist"
)

// The file of an index has the project's path, headEnd, the entries as a gob, and a checksum of all that. Change the
// version in headEnd when the meaning of an entry changes.
const headEnd = "\nversion 1\x00"

// Open reads the index of a project. Without a stateDir, nothing is read or saved.
func Open(stateDir, project string) *Index {
	x := &Index{project: project, entries: map[string]*entry{}}
	if stateDir == "" {
		return x
	}

	x.dir = filepath.Join(stateDir, "hashes")
	data, _ := os.ReadFile(x.fileOf(project))
	end := len(data) - crc32.Size
	if end < 0 || crc32.ChecksumIEEE(data[:end]) != binary.BigEndian.Uint32(data[end:]) {
		return x
	}

	body, ok := bytes.CutPrefix(data[:end], []byte(project+headEnd))
	if ok && gob.NewDecoder(bytes.NewReader(body)).Decode(&x.entries) != nil {
		clear(x.entries)
	}
	return x
}

func (x *Index) fileOf(project string) string {
	return filepath.Join(x.dir, filelist.Hash([]byte(project))[:32])
}

// Save stores a changed index, without the files that are gone. Among parallel commands, the last one wins.
func (x *Index) Save() {
	x.mu.Lock()
	defer x.mu.Unlock()
	if !x.hasChanged || x.dir == "" {
		return
	}
	x.hasChanged = false
	maps.DeleteFunc(x.entries, isOutdated)

	file := x.fileOf(x.project)
	if isGone(file) {
		x.removeAbandoned()
	}
	if x.write(file) != nil {
		_ = os.Remove(file) // a forgotten hash must not return because the disk is full
	}
}

func isOutdated(path string, e *entry) bool {
	if e.isCurrent {
		return false
	}
	info, err := os.Stat(path)
	return err != nil || !e.resembles(info)
}

func isGone(path string) bool {
	_, err := os.Stat(path)
	return errors.Is(err, fs.ErrNotExist)
}

// write does not sync the file, because the checksum reveals the damage of a power cut.
func (x *Index) write(file string) error {
	data := bytes.NewBufferString(x.project + headEnd)
	if err := gob.NewEncoder(data).Encode(x.entries); err != nil {
		return err
	}
	if err := os.MkdirAll(x.dir, 0o700); err != nil {
		return err
	}

	f, err := os.CreateTemp(x.dir, "new-")
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(binary.BigEndian.AppendUint32(data.Bytes(), crc32.ChecksumIEEE(data.Bytes())))
	if err := errors.Join(err, f.Close()); err != nil {
		return err
	}
	return os.Rename(f.Name(), file)
}

// removeAbandoned removes the indexes of projects that are gone, and the files that killed commands have left.
func (x *Index) removeAbandoned() {
	entries, _ := os.ReadDir(x.dir)
	for _, e := range entries {
		file := filepath.Join(x.dir, e.Name())
		info, err := e.Info()
		if err != nil {
			continue
		}

		project := projectOf(file)
		isIndex := file == x.fileOf(project)
		isLeftOver := !isIndex && time.Since(info.ModTime()) > time.Hour
		if isLeftOver || isIndex && isGone(project) {
			_ = os.Remove(file)
		}
	}
}

func projectOf(file string) string {
	f, err := os.Open(file)
	if err != nil {
		return ""
	}
	defer f.Close()
	head, _ := bufio.NewReader(f).ReadString(0)
	return strings.TrimSuffix(head, headEnd)
}
