// Package projectfiles knows which files of its project a script's job has read, and which jobs have produced them. It
// checks no rights; package jobs does. DESIGN.md explains how this is stored.
package projectfiles

import (
	"errors"
	"path"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/prov"
	"consort/shared/script"
	"consort/shared/study"
	"consort/shared/userapi"
)

// Files is the content store.
type Files interface {
	Open(sha256 string) (*content.Reader, error)
}

// Definitions returns parsed definitions.
type Definitions interface {
	OfJob(name, version string) (*definition.Definition, error)
}

// Service is safe for concurrent use.
type Service struct {
	files       Files
	definitions Definitions
	parsed      *cache // folders and sources
	sketches    *cache
}

// New returns a Service.
func New(files Files, definitions Definitions) *Service {
	return &Service{files, definitions, newCache(), newCache()}
}

// Project is what the job of a script has used of its project.
type Project struct {
	Git        *userapi.Git
	Files      []File // that the job has read, or may have read
	Unobserved string // why the site could not tell which files these are
	OnlyNode   bool   // of the other files, it is only known that they were not read on the job's node
	// IsRecorded is false if both the client and the site are too old to say anything about the project.
	IsRecorded bool
	// HasHidden means that Files lacks outputs of jobs that the reader may not read.
	HasHidden bool
}

// File is a file that a job has received.
type File struct {
	filelist.Entry // with the stored path
	Link
	Access  script.Access
	IsOfRow bool // it is in an input of the job, and not in the script's folder
	// IsReplaced marks the output of an earlier run of the same script, if the job has written the file again without
	// being seen to read it. Such a run is no step of a study, unless MayBeAppendedTo. Only Service.Of sets it.
	IsReplaced bool
	longer     string // SHA-256 of what has replaced it, if that is longer

	// HasSources is false if the client was too old to say which files other jobs have produced.
	HasSources bool

	owner, directory string
}

// Link leads to the job that has produced a file. It is zero for the user's own files.
type Link struct {
	Job    string `json:"job,omitempty"`
	Result string `json:"result,omitempty"` // RESULT, or RESULT/PATH in a collection
	// IsUntraced means that a job has produced the file, but was deleted, not shared, or in another federation.
	IsUntraced bool `json:"untraced,omitempty"`
	// Claimed is the job that the client has named for an untraced file. Only its retractions count.
	Claimed string `json:"claimed,omitempty"`
}

// Name returns the path as the script sees it, without the keys of URLs.
func (f *File) Name() string { return study.WithoutKeys(script.ResultPath(f.directory, f.Path)) }

// Entity returns the local name of the file's entity.
func (f *File) Entity() string {
	if f.Job != "" {
		return prov.ResultID(f.Job, f.Result).Local
	}
	return prov.ProjectFileID(f.owner, f.SHA256, path.Base(f.Name())).Local
}

// Of returns the project of a job. It is empty unless the job runs a script.
func (s *Service) Of(v *state.View, j *state.Job) (*Project, error) {
	project, err := s.Select(v, j, IsInput)
	if err != nil {
		return nil, err
	}
	return project, markReplaced(v, j, project.Files)
}

// Filter chooses among the files that a job has received.
type Filter func(filelist.Entry, script.Access) bool

// IsInput is the Filter for the files that a job has read, or may have read.
func IsInput(_ filelist.Entry, access script.Access) bool { return access != script.NotRead }

// Select returns the project with the files that wants accepts. It does not set File.IsReplaced.
func (s *Service) Select(v *state.View, j *state.Job, wants Filter) (*Project, error) {
	var files []File
	project, err := s.Visit(v, j, wants, func(f *File) { files = append(files, *f) })
	if err != nil {
		return nil, err
	}
	project.Files = files
	return project, nil
}

// Visit is Select without the memory for Project.Files. The file is valid only during the call of visit.
func (s *Service) Visit(v *state.View, j *state.Job, wants Filter, visit func(*File)) (*Project, error) {
	project := new(Project)
	if j.Deleted || !ids.IsScript(j.Definition) {
		return project, nil
	}
	folder, err := s.folderOf(v, j.Definition, j.DefinitionVersion)
	if err != nil || folder == nil {
		return project, err
	}
	spec, err := v.Spec(j.Id)
	if err != nil {
		return nil, err
	}
	sources, err := s.readSources(spec.Sources)
	if err != nil {
		return nil, err
	}
	seen, err := observe(v, j, folder)
	if err != nil {
		return nil, err
	}

	project.Git = sources.Git
	project.Unobserved = seen.problem
	project.OnlyNode = seen.onlyNode
	project.IsRecorded = seen.isReported || spec.Sources != ""

	var f File
	isOfRow := map[string]bool{}
	add := func(e filelist.Entry, access script.Access) {
		if e.SHA256 != "" && wants(e, access) {
			f = File{
				Entry: e, Link: sources.linkOf(e), Access: access, IsOfRow: isOfRow[e.Path],
				HasSources: spec.Sources != "", owner: j.Owner, directory: folder.directory,
			}
			visit(&f)
		}
	}

	for _, in := range spec.Inputs {
		files, err := s.rowFilesOf(v, j, in, sources)
		if err != nil {
			return nil, err
		}
		for _, e := range files {
			if !isOfRow[e.Path] {
				isOfRow[e.Path] = true
				add(filelist.Entry(e), seen.named)
			}
		}
	}
	for i, e := range folder.entries {
		if !isOfRow[e.Path] {
			add(e, seen.reads[i])
		}
	}
	return project, nil
}

// Planned returns the files that new jobs of a script would receive. inputs has the SHA-256 of their inputs.
func (s *Service) Planned(v *state.View, d *state.Definition, sourcesID string, inputs []string) ([]File, error) {
	folder, err := s.folderOf(v, d.Name, d.Version)
	if err != nil || folder == nil {
		return nil, err
	}
	sources, err := s.readSources(sourcesID)
	if err != nil {
		return nil, err
	}

	received := map[filelist.Entry]bool{}
	for _, e := range folder.entries {
		received[e] = true
	}
	for _, input := range inputs {
		for _, e := range sources.Rows[input] {
			received[filelist.Entry(e)] = true
		}
	}

	var files []File
	for e := range received {
		if e.SHA256 != "" {
			files = append(files, File{Entry: e, Link: sources.linkOf(e), owner: d.PublishedBy, directory: folder.directory})
		}
	}
	return files, nil
}

// EachResult calls visit for each file among the results of a job, with its Link.Result.
func EachResult(v *state.View, j *state.Job, visit func(result string, f *command.File) error) error {
	results, err := v.Results(j.Id)
	if errors.Is(err, state.ErrNotFound) {
		return nil
	}
	if err != nil {
		return err
	}
	isCollection := map[string]bool{}
	for _, o := range results.Outputs {
		isCollection[o.Id] = o.Collection
	}

	for part, err := range v.ManifestParts(j.Id, j.ResultsEpoch, 0) {
		if err != nil {
			return err
		}
		for _, f := range part.Files {
			result := f.Output
			if isCollection[result] {
				result += "/" + f.Path
			}
			if err := visit(result, f); err != nil {
				return err
			}
		}
	}
	return nil
}

// detached returns the file without references to the text of its list, which can be large.
func (f *File) detached() File {
	c := *f
	c.Path = strings.Clone(f.Path)
	c.SHA256 = strings.Clone(f.SHA256)
	return c
}
