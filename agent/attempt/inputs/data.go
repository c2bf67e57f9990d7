package inputs

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"consort/agent/attempt/job"
	"consort/agent/jobfile"
	"consort/agent/policy"
	"consort/agent/staging"
	"consort/shared/definition"
	"consort/shared/prov"
	"consort/shared/siteapi"
)

// placeByURL gives the job what a data folder of the site has for the URL, or else downloads it.
func (s *Stager) placeByURL(ctx context.Context, in *input) error {
	path, name, found := policy.FindData(in.permission.Data, in.URL)
	if !found {
		return s.download(ctx, in)
	}
	u, err := siteapi.ParseURL(in.URL)
	if err != nil {
		return err
	}
	mayFetch := siteapi.URLAllowed(in.permission.URLs, u) && !siteapi.IsRestricted(in.permission.Restrictions, u)

	data, err := s.openData(in, path, name, strings.HasSuffix(u.Path, "/"))
	switch {
	case err != nil:
		s.Logger.Warn("cannot use a file in a data directory", "folder", path, "name", name, "error", err)
	case data.file != nil:
		defer data.file.Close()
		return s.placeData(ctx, in, data.file, data.folder)
	case in.folderProblem == "" || !mayFetch: // for a code that needs a file, the server may have one at that URL
		return s.placeDirectory(ctx, in, data.directory, data.folder)
	}
	if mayFetch {
		return s.download(ctx, in)
	}

	problem := "cannot use its data directory for"
	if errors.Is(err, staging.ErrNoData) {
		problem = "has no local copy of"
	}
	// Another site may have the file, or may fetch it.
	return job.FailInputf(definition.ClassSiteTransient, "input %s: site %s %s %s, and is not allowed to "+
		"download it",
		in.Name, s.Site, problem, prov.PublicURL(in.URL))
}

// localData is a file or a directory in a data folder. The paths have no links.
type localData struct {
	folder    string
	file      *os.File // nil for a directory
	directory string
}

// errClosed is for a link into a folder that only other codes get. Users do not learn whether its target exists.
var errClosed = fmt.Errorf("%w: it is in a directory that the policy gives only to other codes", staging.ErrNoData)

// openData opens a name in the data folder at path.
func (s *Stager) openData(in *input, path, name string, onlyDirectory bool) (localData, error) {
	root, err := staging.OpenDataFolder(path, s.Private)
	if err != nil {
		return localData{}, err
	}
	defer root.Close()

	dir, isDirectory := staging.FindDataDirectory(root, name)
	switch {
	case isDirectory && in.permission.Access.IsClosed(dir):
		return localData{}, errClosed
	case isDirectory:
		return localData{folder: root.Name(), directory: dir}, nil
	case onlyDirectory:
		return localData{}, staging.ErrNoData
	}

	f, err := staging.OpenData(root, name)
	if err != nil {
		return localData{}, err
	}
	if in.permission.Access.IsClosed(f.Name()) {
		f.Close()
		return localData{}, errClosed
	}
	return localData{folder: root.Name(), file: f}, nil
}

// placeData gives the job a file of a data folder.
func (s *Stager) placeData(ctx context.Context, in *input, f *os.File, folder string) error {
	info, err := f.Stat()
	if err != nil {
		return job.PreparationFailure(err)
	}
	if most := int64(in.def.MaxSize); most > 0 && info.Size() > most {
		return job.FailInputf(definition.ClassUser, "input %s: the file has %d bytes; the limit is %d", in.Name, info.Size(), most)
	}

	in.transfer.SHA256, in.transfer.Bytes, err = s.Cache.HashData(ctx, f)
	if err != nil {
		return placeFailure(ctx, in, err)
	}
	in.transfer.Protocol, in.transfer.End = "file", time.Now().UTC()

	switch {
	case in.def.Unpack:
		err = s.unpackInput(ctx, in, f)
	case in.def.Writable, !s.InSandbox(in.permission.Sandbox) && (staging.CanChange(f.Name()) || staging.CanChange(filepath.Dir(f.Name()))):
		// Through a link, a code that updates its input would change the site's file.
		if err = s.growBy(in.transfer.Bytes); err == nil {
			err = s.copyInput(in, func(dst *os.File) error { return staging.CopyVerified(ctx, dst, f, in.transfer.SHA256) })
		}
	default:
		in.dataFolder, in.dataFile = folder, f.Name()
		err = jobfile.Link(string(s.Dir), in.path, f.Name())
	}
	return placeFailure(ctx, in, err)
}

// Linked is an input that the code reads in a data folder of the site, by a link.
type Linked struct {
	Input  string `json:"input"`
	Path   string `json:"path"`
	SHA256 string `json:"sha256"` // as in the provenance
}

// IsUnchanged reports whether a linked file still has its hash. It reads the file only
// if its size or its times have changed.
func IsUnchanged(ctx context.Context, j *job.Job, l Linked) bool {
	f, err := os.OpenFile(l.Path, os.O_RDONLY|syscall.O_NONBLOCK|syscall.O_NOFOLLOW, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	if info, err := f.Stat(); err != nil || !info.Mode().IsRegular() {
		return false
	}
	sha, _, err := j.Cache.HashData(ctx, f)
	return err == nil && sha == l.SHA256
}
