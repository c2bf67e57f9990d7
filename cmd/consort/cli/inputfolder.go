package cli

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"consort/cmd/consort/cli/project"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/userapi"
)

// inputFolder is a folder of this machine that is sent as an input.
type inputFolder struct {
	root    string // absolute, without links
	entries []filelist.Entry
	paths   map[string]string // on this machine, by the path of the entry
	system  system
	skipped []string // paths of the files that a file manager has written
	notify  func(format string, args ...any)
}

// openInputFolder returns a folder as a tar file, and its name. Links are sent as what they lead to.
func (a *App) openInputFolder(dir string) (archive *filelist.Tar, name string, err error) {
	f, name, err := a.readInputFolder(dir)
	if err != nil {
		return nil, "", err
	}
	list, err := filelist.New(f.entries)
	if err != nil {
		return nil, "", fmt.Errorf("%s: %w", dir, err)
	}
	archive, err = filelist.NewTar(list, name+"/", func(e filelist.Entry) (filelist.File, error) {
		return os.Open(f.paths[e.Path])
	})
	return archive, name, err
}

// readInputFolder lists the content of a folder, and returns its name.
func (a *App) readInputFolder(dir string) (f *inputFolder, name string, err error) {
	if name, err = filepath.Abs(dir); err != nil {
		return nil, "", err
	}
	f = &inputFolder{paths: map[string]string{}, system: a.system, notify: a.notify}
	if f.root, err = filepath.EvalSymlinks(name); err != nil {
		return nil, "", err
	}
	name = f.storedName(name)
	err = f.add(f.root, name, nil)
	if len(f.skipped) > 0 {
		a.notify("Metadata files of Finder and Explorer are not uploaded: %s", project.Some(f.skipped))
	}
	return f, name, err
}

// add adds a file, or a folder with its content. above has the folders in which it is.
func (f *inputFolder) add(local, stored string, above []fs.FileInfo) error {
	info, err := f.stat(local)
	switch {
	case err != nil:
		return err
	case len(f.entries) > 2*filelist.MaxFiles:
		return filelist.ErrTooMany
	case info.Mode().Type()&^fs.ModeIrregular == 0: // on Windows, the files of OneDrive can be irregular
		file, err := os.Open(local) // now, because an error during the upload looks like one of the connection
		if err != nil {
			return err
		}
		f.entries, f.paths[stored] = append(f.entries, filelist.Entry{Path: stored, Size: info.Size()}), local
		return file.Close()
	case !info.IsDir():
		return fmt.Errorf("%q is a pipe, a socket or a device, which cannot be uploaded", local)
	case slices.ContainsFunc(above, func(other fs.FileInfo) bool { return os.SameFile(info, other) }):
		return fmt.Errorf("%q is a symbolic link to a directory that contains the link itself", local)
	}

	content, err := os.ReadDir(local)
	content = slices.DeleteFunc(content, func(e fs.DirEntry) bool {
		isSkipped := !e.IsDir() && f.system.skips(e.Name())
		if isSkipped {
			f.skipped = append(f.skipped, stored+"/"+e.Name())
		}
		return isSkipped
	})
	if err == nil && len(content) == 0 {
		f.entries = append(f.entries, filelist.Entry{Path: stored + "/"})
	}
	for i := 0; i < len(content) && err == nil; i++ {
		inside := filepath.Join(local, content[i].Name())
		err = f.add(inside, stored+"/"+f.storedName(inside), append(above, info))
	}
	return err
}

// stat follows a link, and warns if that leaves the folder.
func (f *inputFolder) stat(local string) (fs.FileInfo, error) {
	info, err := os.Lstat(local)
	if err == nil && info.Mode().Type() == fs.ModeIrregular {
		if info, err = os.Stat(local); err == nil && info.IsDir() {
			f.notify("Warning: %q is a junction (a Windows link to a directory). The directory that it points to "+
				"is uploaded in its place.", local)
		}
	}
	if err != nil || info.Mode()&fs.ModeSymlink == 0 {
		return info, err
	}
	target, err := filepath.EvalSymlinks(local)
	if err != nil {
		return nil, fmt.Errorf("%q is a broken symbolic link; correct or remove it", local)
	}
	if inside, err := filepath.Rel(f.root, target); err != nil || !filepath.IsLocal(inside) {
		f.notify("Warning: the symbolic link %q points outside the folder. Its target %q is uploaded in its place.", local, target)
	}
	return os.Stat(local)
}

// storedName returns the name under which a file or folder is sent.
func (f *inputFolder) storedName(local string) string {
	dir, name := filepath.Split(local)
	stored := filelist.StoredName(name, func(other string) bool {
		_, err := os.Lstat(dir + other)
		return err == nil
	})
	if stored != name {
		f.notify("Warning: %q is uploaded as %q, because its name is not UTF-8 or has control characters.", local, stored)
	}
	return stored
}

// checkFolders refuses folders for a code that takes none, before they are sent.
func checkFolders(ctx context.Context, c *userapi.Client, s *userapi.Submission) error {
	if !slices.ContainsFunc(s.Uploads, userapi.Upload.IsFolder) {
		return nil
	}
	published, err := c.Definition(ctx, s.Definition)
	if err != nil {
		return explainSubmitError(err, s, "")
	}
	d, err := decodeContent(published)
	if err != nil {
		return err
	}
	for _, u := range s.Uploads {
		problem := d.FolderProblem(cmp.Or(d.Input(u.Input), new(definition.Input))) // the server names an unknown input
		if u.IsFolder() && problem != "" {
			return fmt.Errorf("input %s: %s is a folder, and %s", u.Input, u.FileName, problem)
		}
	}
	return nil
}
