package projectfiles

import (
	"errors"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/uws"
)

// rowFilesOf returns the files that an input adds to the folder of a job. If an older program has stored no sources, only
// the input's own list has them, until the job expires.
func (s *Service) rowFilesOf(v *state.View, j *state.Job, in *command.Input, sources *Sources) ([]rowFile, error) {
	if files, isListed := sources.Rows[in.Sha256]; isListed {
		return files, nil
	}
	if in.Source != command.Input_UPLOAD || in.Folder == nil || uws.Phase(j.Phase) == uws.Archived {
		return nil, nil
	}
	d, err := s.definitions.OfJob(j.Definition, j.DefinitionVersion)
	if err != nil || d.Input(in.Name) == nil || !d.Input(in.Name).InWorkFolder() {
		return nil, err
	}

	text, err := s.read(in.Sha256)
	if err != nil {
		return nil, err
	}
	list, err := filelist.Parse(string(text))
	var files []rowFile
	for _, e := range list {
		stored, err := v.Content(e.SHA256)
		if err != nil && !errors.Is(err, state.ErrNotFound) {
			return nil, err
		}
		_, below, _ := strings.Cut(e.Path, "/") // after the name of the list
		files = append(files, rowFile{below, e.SHA256, stored.GetSize()})
	}
	return files, err
}

// LinksOfInput returns the links of the files that an input adds to the folder of a job. For a job without sources, it
// returns the links that other jobs of the version have for this input.
func (s *Service) LinksOfInput(v *state.View, j *state.Job, in *command.Input) (map[Link]bool, error) {
	spec, err := v.Spec(j.Id)
	all := []*command.StoreSources{{Sha256: spec.GetSources()}}
	if err == nil && spec.Sources == "" {
		all, err = v.SourcesOf(j.Definition, j.DefinitionVersion)
	}
	if err != nil {
		return nil, err
	}

	links := map[Link]bool{}
	for _, record := range all {
		sources, err := s.readSources(record.Sha256)
		if err != nil {
			return nil, err
		}
		for _, f := range sources.Rows[in.Sha256] {
			links[sources.linkOf(filelist.Entry(f))] = true
		}
	}
	delete(links, Link{})
	return links, nil
}
