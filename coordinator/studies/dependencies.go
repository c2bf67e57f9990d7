package studies

import (
	"io"
	"io/fs"
	"path"

	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/packages/direct"
	"consort/shared/script"
	"consort/shared/userapi"
)

// Limits for the lists and sources of one code that are searched for its dependencies.
const (
	maxSearchedList   = 512 << 10
	maxSearchedSource = 1 << 20
	maxSearchedBytes  = 4 << 20
	parsingMemory     = 40 // bytes for each byte of a file
)

// codeReader reads the files of a code, and the uploaded files of a script until they expire.
type codeReader struct {
	*Service
	files     map[string]definition.File
	folder    script.Folder
	directory string

	reserve reserveFunc
	bytes   int64 // so far
	err     error // of reserve
}

// addDependencies is only for callers who may read the code.
func (w *Study) addDependencies(c *userapi.StudyCode, record *state.Definition, d *definition.Definition, reserve reserveFunc) error {
	if d.Lock == nil {
		return nil
	}

	r := &codeReader{Service: w.Service, files: w.Definitions.Files(record), reserve: reserve}
	if d.Script != nil && !c.NoFolder {
		if err := r.readFolder(d.Script); err != nil {
			return err
		}
	}

	found, isListed := direct.Code{Definition: d, ReadList: r.readList, ReadSource: r.readSource}.Packages()
	c.OnlyImports = !isListed
	for _, p := range found {
		c.Dependencies = append(c.Dependencies, userapi.Dependency{Name: p.Name, Version: p.Version})
	}
	w.memoryOfFiles += fileMemory * len(found)
	return r.err
}

func (r *codeReader) readFolder(s *definition.Script) error {
	list := r.files[definition.FolderFile]
	reserve := r.reserve
	r.reserve = func(bytes int) error { return reserve(script.FolderMemory(list.Size) + bytes) }
	if err := r.reserve(0); err != nil {
		return err
	}

	text, err := list.Bytes()
	if err != nil {
		return err
	}
	r.directory = s.Directory
	r.folder, err = script.ParseFolder(text)
	return err
}

func (r *codeReader) readList(name string) ([]byte, error) {
	for _, f := range r.folder {
		if path.Base(f.Path) == path.Base(name) && script.ResultPath(r.directory, f.Path) == name {
			return r.read(f.SHA256, f.Size, maxSearchedList)
		}
	}
	return r.read(r.files[name].SHA256, r.files[name].Size, maxSearchedList)
}

func (r *codeReader) readSource(name string) ([]byte, error) {
	return r.read(r.files[name].SHA256, r.files[name].Size, maxSearchedSource)
}

func (r *codeReader) read(sha256 string, size, limit int64) ([]byte, error) {
	if size == 0 || size > min(limit, maxSearchedBytes-r.bytes) {
		return nil, fs.ErrNotExist
	}
	r.bytes += size
	if err := r.reserve(parsingMemory * int(size)); err != nil {
		r.err = err
		return nil, err
	}

	f, err := r.Files.Open(sha256)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, size))
}
