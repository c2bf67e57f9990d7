package projectfiles

import (
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"path"
	"strings"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/lazyregexp"
	"consort/shared/script"
	"consort/shared/userapi"
)

const sourcesFormat = 1

// Sources are checked userapi.ScriptSources. They are stored as JSON, so names and tags must stay.
type Sources struct {
	Format int                   `json:"format"`
	Git    *userapi.Git          `json:"git,omitempty"`
	Links  map[string]linkedFile `json:"links,omitempty"` // by stored path
	// Rows has the files of the rows' inputs, by the SHA-256 of each input. The inputs' own lists expire with their jobs.
	Rows map[string][]rowFile `json:"rows,omitempty"`

	DirectoryRanks []uint32 `json:"directoryRanks,omitempty"` // as in userapi.ScriptSources
}

type linkedFile struct {
	SHA256 string `json:"sha256"`
	Link
}

type rowFile struct {
	Path   string `json:"path"`
	SHA256 string `json:"sha256"`
	Size   int64  `json:"size"`
}

func (s *Service) readSources(sha string) (*Sources, error) {
	if sha == "" {
		return new(Sources), nil
	}
	return load(s.parsed, sha, func() (*Sources, int, error) {
		text, err := s.read(sha)
		if err != nil {
			return nil, 0, err
		}
		sources := new(Sources)
		return sources, 2 * len(text), json.Unmarshal(text, sources)
	})
}

func (sources *Sources) linkOf(e filelist.Entry) Link {
	if linked := sources.Links[e.Path]; linked.SHA256 == e.SHA256 {
		return linked.Link
	}
	return Link{}
}

// Makers returns the jobs to which files are linked, with repetitions.
func (sources *Sources) Makers() (jobs []string) {
	for _, linked := range sources.Links {
		if linked.Job != "" {
			jobs = append(jobs, linked.Job)
		}
	}
	return jobs
}

func (sources *Sources) rowFiles() iter.Seq[filelist.Entry] {
	return func(yield func(filelist.Entry) bool) {
		for _, files := range sources.Rows {
			for _, f := range files {
				if !yield(filelist.Entry(f)) {
					return
				}
			}
		}
	}
}

var commitID = lazyregexp.New(`^[0-9a-f]{40}([0-9a-f]{24})?$`)

// Check checks what a client proposes for a version, and also returns all files that the jobs will receive. mayRead
// decides which jobs can be linked.
func (s *Service) Check(
	v *state.View, d *state.Definition, asked *userapi.ScriptSources, mayRead func(*state.Job) bool,
) (*Sources, []File, error) {
	folder, err := s.folderOf(v, d.Name, d.Version)
	switch {
	case err != nil:
		return nil, nil, err
	case folder == nil:
		return nil, nil, fmt.Errorf("%w: only a script can have a record of where its files come from, and this "+
			"is a published code", command.ErrInvalid)
	case asked.Git != nil && !commitID.MatchString(asked.Git.Commit):
		return nil, nil, fmt.Errorf("%w: %.80q is not the full id of a git commit", command.ErrInvalid, asked.Git.Commit)
	case len(asked.DirectoryRanks) > script.MaxRanks:
		return nil, nil, fmt.Errorf("%w: directoryRanks has more than %d numbers", command.ErrInvalid, script.MaxRanks)
	}

	sources := &Sources{Format: sourcesFormat, Git: asked.Git, Links: map[string]linkedFile{}, Rows: map[string][]rowFile{}}
	for key, input := range asked.Rows {
		if err := sources.addRow(path.Base(key), input); err != nil {
			return nil, nil, fmt.Errorf("%w: rows: %w", command.ErrInvalid, err)
		}
	}

	received := map[string]filelist.Entry{}
	for _, e := range folder.entries {
		received[e.Path] = e
	}
	for e := range sources.rowFiles() {
		received[e.Path] = e
	}
	delete(received, "") // the directories
	if err := sources.addLinks(v, asked.Files, received, mayRead); err != nil {
		return nil, nil, err
	}

	files := make([]File, 0, len(received))
	for _, e := range received {
		files = append(files, File{Entry: e, Link: sources.linkOf(e), owner: d.PublishedBy, directory: folder.directory})
	}
	return sources, files, nil
}

// addRow adds the files of one input. They count only for a job whose signed request has the hash of this list.
func (sources *Sources) addRow(name string, input userapi.SweepFile) error {
	list, err := input.List(name)
	if err != nil {
		return err
	}

	var files []rowFile
	for _, e := range list {
		if filelist.IsFolder(e.Path) {
			continue
		}
		if !ids.ValidSHA256(e.SHA256) || e.Size < 0 {
			return fmt.Errorf("the SHA-256 or size of %.200q is malformed", e.Path)
		}
		files = append(files, rowFile{strings.TrimPrefix(e.Path, name+"/"), e.SHA256, e.Size})
	}
	sources.Rows[list.Hash()] = files
	return nil
}

func (sources *Sources) addLinks(
	v *state.View, asked []userapi.ProducedFile, received map[string]filelist.Entry, mayRead func(*state.Job) bool,
) error {
	byJob := map[string][]userapi.ProducedFile{}
	for _, f := range asked {
		if e, ok := received[f.Path]; !ok || e.SHA256 != f.SHA256 {
			return fmt.Errorf("%w: the script has no file %.200q with this SHA-256", command.ErrInvalid, f.Path)
		}
		if _, isRepeated := sources.Links[f.Path]; isRepeated {
			return fmt.Errorf("%w: the file %.200q is given twice", command.ErrInvalid, f.Path)
		}
		if f.SHA256 == ids.EmptySHA256 { // every job may have read it, so an empty log would join all histories
			continue
		}
		link := Link{IsUntraced: true}
		if ids.ValidJob(f.Job) {
			link.Claimed = f.Job
			byJob[f.Job] = append(byJob[f.Job], f)
		}
		sources.Links[f.Path] = linkedFile{f.SHA256, link}
	}

	for id, files := range byJob {
		maker, err := v.Job(id)
		if err == nil && mayRead(maker) {
			err = sources.linkTo(v, maker, files)
		}
		if err != nil && !errors.Is(err, state.ErrNotFound) {
			return err
		}
	}
	return nil
}

// linkTo links files to the results of a job that have their content. Among equal results, the one counts whose path
// has the longest end in common with the file's path.
func (sources *Sources) linkTo(v *state.View, maker *state.Job, files []userapi.ProducedFile) error {
	type ending struct{ sha, path string }
	results := map[ending]string{}
	for _, f := range files {
		for end := range endings(f.Path) {
			results[ending{f.SHA256, end}] = ""
		}
	}

	err := EachResult(v, maker, func(result string, f *command.File) error {
		for end := range endings(f.Path) {
			had, isWanted := results[ending{f.Sha256, end}]
			if isWanted && (had == "" || end == f.Path) {
				results[ending{f.Sha256, end}] = result
			}
		}
		return nil
	})

	for _, f := range files {
		for end := range endings(f.Path) {
			if result := results[ending{f.SHA256, end}]; result != "" {
				sources.Links[f.Path] = linkedFile{f.SHA256, Link{Job: maker.Id, Result: result}}
				break
			}
		}
	}
	return err
}

// endings yields a/b/c, b/c, c and "".
func endings(p string) iter.Seq[string] {
	return func(yield func(string) bool) {
		for yield(p) && p != "" {
			_, p, _ = strings.Cut(p, "/")
		}
	}
}

// CheckMemory returns about how many bytes Check needs, together with the JSON of its result.
func CheckMemory(d *state.Definition, asked *userapi.ScriptSources) int {
	const each, perByte = 400, 6
	bytes := Memory(d)
	for _, f := range asked.Files {
		bytes += each + perByte*len(f.Path)
	}
	for _, input := range asked.Rows {
		for member := range input.Members {
			bytes += each + perByte*len(member)
		}
	}
	return bytes
}
