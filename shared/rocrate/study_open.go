package rocrate

import (
	"archive/zip"
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
	"strings"

	"consort/shared/config"
	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/study"
)

// Limits of the crate of a study.
const (
	MaxEntries = 1_000_000
	maxRatio   = 200       // of unpacked bytes to those of the zip file
	freeBytes  = 256 << 20 // that any zip file may have unpacked
)

var errNoStudy = errors.New("it is not a crate with all steps of a study; create one with: consort crate FILE, or " +
	"consort prov export JOB --format rocrate --depth all --data")

// Archive is the crate of a study, which may come from anybody. None of its paths is ever used to write a file.
type Archive struct {
	*Study
	contents
	io.Closer
	zipFile *os.File
	folder  *os.Root             // in place of zipFile
	entries map[string]*zip.File // nil in a folder
}

// Open opens a zip file, or the folder into which it was unpacked. Call Check before anything else.
func Open(name string) (*Archive, error) {
	info, err := os.Stat(name)
	if err != nil {
		return nil, err
	}
	a := &Archive{Study: &Study{sources: map[string]*Source{}}, entries: map[string]*zip.File{}, Closer: io.NopCloser(nil)}
	a.byHash, a.hasPlace = map[string]string{}, func(place string) bool { _, has := a.entries[place]; return has }
	a.lines = func(step int) (io.ReadCloser, error) { return a.open(a.jobsFile(step)) }
	switch {
	case info.IsDir():
		err = a.listFolder(name)
	case info.Mode().IsRegular():
		err = a.listZip(name, info.Size())
	default:
		err = errors.New("the path is neither a file nor a directory")
	}
	if err == nil {
		err = a.readStudy()
	}
	if err != nil {
		a.Close()
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return a, nil
}

func (a *Archive) addEntry(name string, mode fs.FileMode, f *zip.File) error {
	base := path.Base(name)
	switch {
	case mode.IsDir() || strings.HasPrefix(name, "__MACOSX/") && strings.HasPrefix(base, "._"):
		return nil
	case !fs.ValidPath(name) || strings.ContainsAny(name, `\:`) || !mode.IsRegular():
		return fmt.Errorf("%.200q is a symbolic link, or its path could point outside the crate", name)
	case a.hasPlace(name):
		return fmt.Errorf("the crate contains the file %.200q twice", name)
	case len(a.entries) == MaxEntries:
		return fmt.Errorf("the crate has more than %d files", MaxEntries)
	}
	a.entries[name] = f
	return nil
}

func (a *Archive) listFolder(name string) (err error) {
	if a.folder, err = os.OpenRoot(name); err != nil {
		return err
	}
	a.Closer = a.folder
	if _, err := a.folder.Lstat(studyFile); err != nil {
		return errNoStudy
	}
	return fs.WalkDir(a.folder.FS(), ".", func(p string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return a.addEntry(p, e.Type(), nil)
	})
}

func (a *Archive) listZip(name string, size int64) (err error) {
	if a.zipFile, err = os.Open(name); err != nil {
		return err
	}
	a.Closer = a.zipFile
	z, err := zip.NewReader(a.zipFile, size)
	if err != nil {
		return fmt.Errorf("it is not a zip file, or its download is incomplete: %w", err)
	}
	top, most := "", uint64(max(freeBytes, maxRatio*size))
	for _, f := range z.File { // people pack the folder, not its content
		if dir, rest, _ := strings.Cut(f.Name, "/"); rest == studyFile && fs.ValidPath(dir) {
			top = dir + "/"
		}
	}
	left := most
	for _, f := range z.File {
		if f.UncompressedSize64 > left {
			return fmt.Errorf("the crate unpacks to more than %s, which is the limit for a zip file of its size; "+
				"if you trust it, unpack it and give the directory instead", config.Size(most).Decimal())
		}
		left -= f.UncompressedSize64
		if err := a.addEntry(strings.TrimPrefix(strings.TrimPrefix(f.Name, top), "./"), f.Mode(), f); err != nil {
			return err
		}
	}
	return nil
}

func (a *Archive) open(place string) (io.ReadCloser, error) {
	switch {
	case !a.hasPlace(place):
		return nil, fmt.Errorf("%s is missing", place)
	case a.folder != nil:
		return a.folder.Open(place)
	}
	return a.entries[place].Open()
}

func (a *Archive) readStudy() error {
	f, err := a.open(studyFile)
	if !a.hasPlace(studyFile) || err != nil {
		return errNoStudy
	}
	defer f.Close()
	lines := newLines(f)
	lines.Buffer(nil, maxStudyLine)
	switch err = decodeLine(lines, a.Study); {
	case a.Format > StudyFormat:
		return fmt.Errorf("the crate has format %d, which needs a newer consort", a.Format)
	case err != nil:
		return fmt.Errorf("%s: %w", studyFile, err)
	case a.Format < 1 || len(a.Steps) == 0:
		return errNoStudy
	}
	if len(a.Subjects) > MaxSubjects {
		return fmt.Errorf("the crate has more than %d subjects (main results)", MaxSubjects)
	}
	for _, subject := range a.Subjects {
		if subject.Step < 0 || subject.Step >= len(a.Steps) {
			return fmt.Errorf("%s: one of the crate's main results (subjects) belongs to no step", studyFile)
		}
	}
	jobs := 0
	for _, step := range a.Steps {
		if jobs += min(step.Jobs, study.MaxJobs+1); step.Jobs < 1 || step.Sweep == "" && (step.Jobs > 1 || len(step.Codes) > 1) {
			return fmt.Errorf("%s: a step has the wrong number of jobs", studyFile)
		}
	}
	if jobs > study.MaxJobs || max(len(a.Steps), len(a.Codes)) > study.MaxSteps {
		return fmt.Errorf("the crate has more than %d jobs, or more than %d steps or codes", study.MaxJobs, study.MaxSteps)
	}
	return nil
}

// HasPlace reports whether the crate has a file at a place.
func (a *Archive) HasPlace(place string) bool { return a.hasPlace(place) }

// OpenPlace opens that file.
func (a *Archive) OpenPlace(place string) (io.ReadCloser, error) { return a.open(place) }

// Has reports whether the crate has a content.
func (a *Archive) Has(sha string) bool { return a.byHash[sha] != "" || sha == ids.EmptySHA256 }

// Read opens a content that the crate has.
func (a *Archive) Read(sha string) (io.ReadCloser, error) {
	if sha == ids.EmptySHA256 {
		return io.NopCloser(strings.NewReader("")), nil
	}
	return a.open(cmp.Or(a.byHash[sha], sha))
}

// ReadInPlace is Read for random access. It returns nil if the content must be unpacked for that.
func (a *Archive) ReadInPlace(sha string) (filelist.File, error) {
	f, has := a.entries[a.byHash[sha]]
	if has && a.folder != nil {
		return a.folder.Open(a.byHash[sha])
	} else if !has || f.Method != zip.Store {
		return nil, nil
	}
	start, err := f.DataOffset()
	return struct {
		io.ReaderAt
		io.Closer
	}{io.NewSectionReader(a.zipFile, start, int64(f.UncompressedSize64)), io.NopCloser(nil)}, err
}
