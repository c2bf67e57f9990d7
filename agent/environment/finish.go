package environment

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"consort/agent/environment/layered"
	"consort/agent/jobfile"
	"consort/shared/failpoint"
	"consort/shared/siteapi"
)

// The functions of this file turn the installer's files into layers and an environment. After a kill of the agent, they
// are all called again.

// finishConda checks the conda packages or the image in the workshop of an installation, and completes their record.
func (s *Store) finishConda(ctx context.Context, r *Request, in, record *Installation) error {
	dir := r.dir(in.workshop())
	if err := s.measure(dir, record); err != nil {
		return err
	}
	withPrefix, err := r.checkWhole(ctx, in)
	if err != nil {
		return err
	}
	return record.findPrograms(dir, Prefix(dir), withPrefix)
}

// measure completes the record of the files in a folder, but does not save it.
func (s *Store) measure(dir string, record *Installation) error {
	// A base can have compiled modules that are out of date, which root's Python would write again.
	hasValidCaches := isWheel(record.Name) || record.Base != ""
	var cachesUntil int64
	if hasValidCaches {
		cachesUntil = math.MaxInt64
	}
	found, err := s.checkOf(dir).survey(dir, cachesUntil)
	record.CachesUntil = min(cachesUntil, found.newestCache)
	record.State = siteapi.Installed
	record.Bytes, record.Files, record.Stamp = found.bytes, found.files, found.stamp
	return err
}

// finishLayered records the new layers, links their files into the environment, and completes its record. It returns
// the records of all its layers.
func (s *Store) finishLayered(ctx context.Context, r *Request, in *Installation) ([]Installation, error) {
	if err := s.recordLayers(ctx, r, in); err != nil {
		return nil, err
	}
	records, err := s.checkLayers(r, in)
	if err != nil {
		return nil, err
	}

	dir := r.dir(in.Name)
	if err := errors.Join(jobfile.RemoveAll(dir, dir), os.Mkdir(dir, 0o700)); err != nil {
		return nil, err
	}
	var layers []layered.Layer
	for _, l := range records {
		layers = append(layers, layered.Layer{Prefix: Prefix(r.dir(l.Name)), Programs: l.Programs, ProgramsOf: l.ProgramsOf})
	}
	shared, err := layered.Link(ctx, Prefix(dir), layers[0], layers[1:])
	if conflict, is := errors.AsType[*layered.Conflict](err); is {
		return nil, r.failure(in, conflict.Error())
	} else if err != nil {
		return nil, err
	}

	err = s.measure(dir, in)
	in.Bytes -= shared.Bytes
	in.Files -= shared.Files
	in.New = nil
	return records, err
}

// recordLayers moves the layers of wheels out of the workshop, and writes the record of each new layer.
func (s *Store) recordLayers(ctx context.Context, r *Request, in *Installation) error {
	record := func(name, id string) *Installation {
		return &Installation{Name: name, ID: id, Code: r.Code, Author: r.Author, Began: time.Now()}
	}
	workshop := r.dir(in.workshop())
	_, _ = jobfile.Refresh(workshop) // the next steps report what is missing

	var layers []*Installation
	for _, l := range r.newWheels(in) {
		if r.hasRecord(l.layer) {
			continue
		}
		dir := r.dir(l.layer)
		if err := os.Rename(filepath.Join(workshop, l.layer), dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		if !isFolder(dir) || !isFolder(Prefix(dir)) {
			return r.failure(in, "the installer has left no files of "+l.File)
		}
		layers = append(layers, record(l.layer, r.wheelID(l.Package, in.Base)))
	}

	// The base comes first, because nothing that a damaged Python has installed may be used.
	if in.installsConda() && !r.hasRecord(in.Base) {
		base := record(in.Base, r.baseID())
		if err := s.finishConda(ctx, r, in, base); err != nil {
			return err
		}
		if err := r.save(base); err != nil {
			return err
		}
	}
	failpoint.Here("agent-between-layers")

	for _, layer := range layers {
		if err := s.recordWheel(r, in, layer); err != nil {
			return err
		}
	}
	return nil
}

func (s *Store) recordWheel(r *Request, in, layer *Installation) error {
	dir := r.dir(layer.Name)
	if err := s.measure(dir, layer); err != nil {
		return err
	}

	var scripts []string
	if bin := filepath.Join(Prefix(dir), "bin"); isFolder(bin) {
		entries, err := os.ReadDir(bin)
		if err != nil {
			return err
		}
		for _, entry := range entries {
			scripts = append(scripts, path.Join("bin", entry.Name()))
		}
	}
	if err := layer.findPrograms(dir, Prefix(r.dir(in.Base)), scripts); err != nil {
		return err
	}
	return r.save(layer)
}

// isFolder does not follow a link, which the code of a package may have made.
func isFolder(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir()
}

// findPrograms sets Programs to those of some files of a layer that name a program or the Python modules of a prefix.
func (in *Installation) findPrograms(dir, prefix string, files []string) error {
	in.Programs, in.ProgramsOf = nil, prefix
	for _, name := range files {
		err := readInstalled(dir, name, func(f io.Reader) error {
			text, err := readText(f)
			if bytes.Contains(text, []byte(prefix+"/bin/")) || bytes.Contains(text, []byte(prefix+"/lib/python")) {
				in.Programs = append(in.Programs, name)
			}
			return err
		})
		if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, jobfile.ErrIrregular) {
			return err
		}
	}
	return nil
}

// readText returns nil for a file that begins like a binary one.
func readText(f io.Reader) ([]byte, error) {
	buffered := bufio.NewReader(io.LimitReader(f, layered.MaxProgram))
	start, _ := buffered.Peek(smallestBlock) // the next read reports the error
	if slices.Contains(start, 0) {
		return nil, nil
	}
	return io.ReadAll(buffered)
}

// checkLayers returns the records of an installation's layers, if their files are still those that were installed. A
// later check of the environment could not know of a file that a wheel's layer had lost before.
func (s *Store) checkLayers(r *Request, in *Installation) (records []Installation, _ error) {
	hasChanged := false
	for _, name := range in.layers() {
		err := s.Check(r.dir(name), isWheel(name) && !slices.Contains(in.New, name))
		if errors.Is(err, ErrChanged) {
			hasChanged = true // the next try needs to know of all
			continue
		}
		record, readErr := r.read(name)
		if err := errors.Join(err, readErr); err != nil {
			return nil, err
		}
		records = append(records, record)
	}
	if hasChanged {
		return nil, &Failure{Problem: fmt.Sprint(ErrChanged), mayPass: true}
	}
	return records, nil
}
