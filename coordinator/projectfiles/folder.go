package projectfiles

import (
	"fmt"
	"io"
	"slices"

	"consort/coordinator/command"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/script"
)

// folder is the parsed folder.list of a version.
type folder struct {
	directory string
	index     script.Index
	entries   []filelist.Entry // in the order of index; zero for directories
	named     []int            // places of the files that the command names
}

// listOf returns the folder.list of a version, or nil.
func listOf(d *state.Definition) *command.BundleFile {
	for _, f := range d.Files {
		if f.Path == definition.FolderFile {
			return f
		}
	}
	return nil
}

// Memory returns about how many bytes are needed for the Project of a job of a version.
func Memory(d *state.Definition) int { return script.FolderMemory(listOf(d).GetSize()) }

// folderOf returns nil for the reproduction of a published code.
func (s *Service) folderOf(v *state.View, name, version string) (*folder, error) {
	return load(s.parsed, name+"@"+version, func() (*folder, int, error) {
		d, err := s.definitions.OfJob(name, version)
		if err != nil || d.Script == nil {
			return nil, 0, err
		}
		record, err := v.Definition(name, version)
		if err != nil {
			return nil, 0, err
		}
		text, err := s.read(listOf(record).GetSha256())
		if err != nil {
			return nil, 0, err
		}
		files, err := script.ParseFolder(text)
		return newFolder(d.Script, files), 2 * len(text), err
	})
}

func newFolder(d *definition.Script, files script.Folder) *folder {
	made := &folder{directory: d.Directory, index: files.Index(d.Directory)}
	made.entries = make([]filelist.Entry, len(made.index))
	for _, f := range files {
		i, isFile := slices.BinarySearch(made.index, f.Path)
		if !isFile {
			continue
		}
		made.entries[i] = f.Entry
		if d.Named[f.Path] != "" {
			made.named = append(made.named, i)
		}
	}
	return made
}

func (s *Service) read(sha string) ([]byte, error) {
	f, err := s.files.Open(sha)
	if err != nil {
		return nil, fmt.Errorf("read the list of a script's files: %w", err)
	}
	defer f.Close()
	return io.ReadAll(f)
}
