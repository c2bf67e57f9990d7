package rocrate

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"consort/shared/definition"
	"consort/shared/script"
	"consort/shared/userapi"
)

// Source is a definition that the crate has.
type Source struct {
	*definition.Bundle
	Folder script.Folder // of a sealed script, only the entries that the crate shows

	indexed []string // the script.Index of all that the jobs have received, with "" for hidden entries
}

// HasHidden reports whether the jobs have received files or directories that the crate does not name.
func (s *Source) HasHidden() bool { return slices.Contains(s.indexed, "") }

// Source returns the definition of name@version, or nil if it is left out.
func (s *Study) Source(ref string) *Source { return s.sources[ref] }

// AddSource gives a code its files, by their paths.
func (s *Study) AddSource(code *userapi.StudyCode, files map[string]definition.File) error {
	source, err := readWhole(files)
	if _, isDisclosed := files[script.PublicFile]; isDisclosed && err != nil {
		source, err = readDisclosed(files)
	}
	if err == nil && source.Digest != code.Digest {
		err = errors.New("its files do not match its digest")
	}
	if err != nil {
		return fmt.Errorf("the code %s: %w", code.Ref, err)
	}

	s.sources[code.Ref] = source
	return nil
}

func readWhole(files map[string]definition.File) (*Source, error) {
	b, err := definition.FromSources(files)
	if err != nil || b.Definition.Script == nil {
		return &Source{Bundle: b}, err
	}

	folder, err := script.FolderOf(b)
	return &Source{b, folder, folder.Index(b.Definition.Script.Directory)}, err
}

func readDisclosed(files map[string]definition.File) (*Source, error) {
	public := maps.Clone(files)
	delete(public, script.PublicFile)
	b, err := definition.FromPublic(public)
	if err != nil {
		return nil, err
	}

	folder, indexed, err := script.ParseDisclosed(b.Definition.Script.Seal, files[script.PublicFile].Data)
	return &Source{b, folder, indexed}, err
}

// Disclose replaces the private files of a sealed script by a script.PublicFile, and returns the content of that file.
func (s *Study) Disclose(code *userapi.StudyCode, isShown func(script.File) bool) ([]byte, error) {
	whole := s.sources[code.Ref]
	text, err := script.Disclose(whole.Bundle, isShown)
	if err != nil {
		return nil, err
	}

	files := definition.NewFiles(map[string][]byte{script.PublicFile: text})
	_, public := definition.SplitPrivate(whole.Files)

	code.Files = nil
	for _, f := range append(public, files[script.PublicFile]) {
		files[f.Path] = f
		code.Files = append(code.Files, userapi.DefinitionFile{Path: f.Path, SHA256: f.SHA256, Size: f.Size})
	}
	return text, s.AddSource(code, files)
}

// NameOf returns a stored path of a code's job as its author knows it; see script.ProjectPath.
func (s *Study) NameOf(ref, stored string) string {
	source := s.sources[ref]
	if source == nil || source.Definition.Script == nil || s.Format < projectsFormat {
		return stored
	}
	return script.ProjectPath(source.Definition.Script.Place, stored)
}
