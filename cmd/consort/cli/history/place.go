package history

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"unicode/utf8"

	"consort/shared/delivery"
	"consort/shared/filelist"
	"consort/shared/filestamp"
)

// This file lets the steps follow a project that is renamed. Nothing inside a project says which steps it has, so neither
// a copy nor a job can claim any.

// Place says to which project a step belongs.
type Place struct {
	Project string `json:"project"` // the top directory
	// Identities has the filestamp.Identity of Project and of each directory above it.
	Identities []string `json:"identities"`
	// Alias stands for the step's directory in keys and ids, which a rename must not change.
	Alias string `json:"alias"`
}

// aliasPrefix keeps an alias from being changed like a path.
const aliasPrefix = "at "

// PlaceOf returns the place of a new step in a directory of a project.
func (r *Record) PlaceOf(dir, top string) Place {
	place := Place{Project: top, Identities: r.identitiesOf(top), Alias: aliasPrefix + dir}
	isTaken := map[string]bool{}
	var newest *entry
	for _, e := range r.entries {
		isTaken[e.Alias] = true
		if e.Dir == dir && !e.isLost && (newest == nil || e.saved.After(newest.saved)) {
			newest = e
		}
	}

	if newest != nil {
		place.Alias = newest.Alias
		return place
	}
	for isTaken[place.Alias] { // by a project that was here earlier
		place.Alias += "'"
	}
	return place
}

// CommandID is the same for the same command line in the same directory.
func (s *Step) CommandID(line string) string {
	return filelist.Hash([]byte(s.alias() + "\n" + line))[:16]
}

func (s *Step) alias() string { return cmp.Or(strings.TrimPrefix(s.Alias, aliasPrefix), s.Dir) }

func (r *Record) identityOf(dir string) string {
	identity, isKnown := r.identities[dir]
	if !isKnown {
		identity = filestamp.Identity(dir)
		r.identities[dir] = identity
	}
	return identity
}

func (r *Record) identitiesOf(dir string) (all []string) {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		all = append(all, r.identityOf(dir))
	}
	return all
}

// see notes where a directory and those above it are now.
func (r *Record) see(dir string) {
	for ; dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if identity := r.identityOf(dir); identity != "" && utf8.ValidString(dir) { // JSON has no other paths
			r.seen[identity] = dir
		}
	}
}

// search finds a directory that has got a new name among its neighbours, or whose parents have.
func (r *Record) search(dir string, identities []string) (now string) {
	if len(identities) == 0 || identities[0] == "" || r.identityOf(dir) == identities[0] {
		return dir
	}
	parent := r.search(filepath.Dir(dir), identities[1:])
	neighbours, _ := os.ReadDir(parent) // it may be gone
	for _, e := range neighbours {
		if other := filepath.Join(parent, e.Name()); e.IsDir() && r.identityOf(other) == identities[0] {
			r.see(other)
			return other
		}
	}
	return dir
}

// HasMoved reports whether the project has left its path since the place was noted.
func (p Place) HasMoved() bool {
	if len(p.Identities) == 0 || p.Identities[0] == "" {
		return false
	}
	now := filestamp.Identity(p.Project)
	return now != p.Identities[0] && (now != "" || delivery.IsGone(p.Project))
}

// rename is the old and the new path of a directory.
type rename struct{ from, to string }

// follow moves a step to where its project was seen. Without a birth time, only the path counts.
func (r *Record) follow(file string, e *entry) error {
	if len(e.Identities) == 0 || e.Identities[0] == "" || r.identityOf(e.Project) == e.Identities[0] {
		return nil
	}

	var renames []rename
	dir := e.Project
	for _, identity := range e.Identities {
		if now := r.seen[identity]; now != "" && now != dir {
			renames = append(renames, rename{dir, now})
		}
		dir = filepath.Dir(dir)
	}
	if renames != nil && r.identityOf(renames[0].to+e.Project[len(renames[0].from):]) == e.Identities[0] {
		return r.move(file, e, renames)
	}
	e.isLost = r.identityOf(e.Project) != ""
	return nil
}

// TakeOver gives a project the steps that were at an old path, as after a move to another disk. It reports whether there
// were any. The record must be opened again afterwards.
func (r *Record) TakeOver(old, top string) (found bool, err error) {
	if !utf8.ValidString(top) {
		return false, fmt.Errorf("the path %q is not UTF-8, so the project cannot have records", top)
	}
	for file, e := range r.entries {
		if IsWithin(e.Project, old) && !delivery.IsGone(top+e.Project[len(old):]) { // other projects can be below old
			found = true
			err = errors.Join(err, r.move(file, e, []rename{{old, top}}))
		}
	}
	return found, err
}

// move changes all paths of a step, wherever they are in its file. The first rename that matches a path applies.
func (r *Record) move(file string, e *entry, renames []rename) error {
	opening := func(text string) string {
		quoted, _ := json.Marshal(text) // it is a text
		return string(quoted[:len(quoted)-1])
	}
	var pairs []string
	for _, dir := range renames {
		pairs = append(pairs, opening(dir.from)+`"`, opening(dir.to)+`"`)
		pairs = append(pairs, opening(dir.from+string(filepath.Separator)), opening(dir.to+string(filepath.Separator)))
	}

	text, err := os.ReadFile(r.path(file))
	if err != nil {
		return err
	}
	var h head
	s := &Step{Outputs: map[string]Output{}, file: file}
	b := body{Inputs: &Inputs{Files: map[string]Input{}}}
	if err := decode(r.path(file), bytes.NewReader(text), &h); err != nil || h.Project != e.Project {
		e.head = h // a parallel command has moved it
		return err
	}
	moved := strings.NewReplacer(pairs...).Replace(string(text))
	if err := decode(r.path(file), strings.NewReader(moved), &h, s, &b); err != nil {
		return err
	}

	s.Place = Place{h.Project, r.identitiesOf(h.Project), h.Alias}
	s.original = h.Original
	r.takeBody(s, b)
	return r.rewrite(s)
}

// rewrite stores a step that no command has changed. If that fails, the step stays in memory.
func (r *Record) rewrite(s *Step) error {
	if err := r.write(s); err != nil {
		return fmt.Errorf("cannot record that the project is in %s now: %w", s.Project, err)
	}
	r.entries[s.file].step = nil
	return nil
}
