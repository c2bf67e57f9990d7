package jobs

import (
	"context"
	"fmt"
	"path"
	"slices"

	"consort/coordinator/auth"
	"consort/coordinator/command"
	"consort/coordinator/content"
	"consort/coordinator/state"
	"consort/shared/definition"
	"consort/shared/filelist"
	"consort/shared/meter"
	"consort/shared/study"
)

// folderLists has the lists of the folders that a request brings or names, by their SHA-256.
type folderLists map[string]filelist.List

// maxListed limits the files and folders in all lists of one request, which are in memory together.
const maxListed = 3 * filelist.MaxFiles

var errTooManyListed = fmt.Errorf("%w: the folders and collections in this request contain more than %d files and "+
	"folders in total",
	command.ErrTooLarge, maxListed)

func (lists folderLists) check() error {
	total := 0
	for _, list := range lists {
		total += len(list)
	}
	if total > maxListed {
		return errTooManyListed
	}
	return nil
}

// add makes in the input for a list.
func (lists folderLists) add(in *command.Input, list filelist.List) {
	items := list.Items()
	in.Sha256, in.Size = list.Hash(), list.Size()
	in.Folder = &command.Folder{ListSize: int64(list.TextSize()), Files: int64(list.Files()), Items: int64(len(items))}
	for _, item := range items {
		in.Folder.LargestItem = max(in.Folder.LargestItem, item.Size())
	}
	if lists != nil { // otherwise checkFolder refuses the input
		lists[in.Sha256] = list
	}
}

// checkFolder refuses a folder for an input that cannot take one.
func checkFolder(d *definition.Definition, declared *definition.Input, in *command.Input) error {
	if problem := d.FolderProblem(declared); in.Folder != nil && problem != "" {
		return invalidInput(declared.Name, "%.100q is a folder or a collection, and %s", in.FileName, problem)
	}
	return nil
}

// itemsOf returns as how many files in counts for its input, and the bytes of the largest. A collection is one folder
// for an input that takes one file.
func itemsOf(declared *definition.Input, in *command.Input) (count, largest int64) {
	if in.Folder == nil || !declared.Multiplicity.Many() {
		return 1, in.Size
	}
	return in.Folder.Items, in.Folder.LargestItem
}

// holdFolders stores lists, and makes them hold their files. That must precede the command that gives them to a job.
func (s *Service) holdFolders(ctx context.Context, p auth.Principal, lists folderLists) error {
	for sum, list := range lists {
		inUse := false
		err := s.view(ctx, func(v *state.View) error {
			inUse = v.IsFolderInUse(sum)
			return nil
		})
		if err == nil && !inUse {
			err = s.holdFolder(ctx, p, list)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// HoldImportedFolder makes in the input for a folder whose files are stored. The caller has checked that p may import.
func (s *Service) HoldImportedFolder(ctx context.Context, p auth.Principal, in *command.Input, list filelist.List) error {
	lists := folderLists{}
	lists.add(in, list)
	return s.holdFolders(ctx, p, lists)
}

func (s *Service) holdFolder(ctx context.Context, p auth.Principal, list filelist.List) error {
	hold := meter.NewHold(ctx)
	defer hold.Release()
	if err := hold.Add(MemberMemory * len(list)); err != nil {
		return err
	}
	stored, err := s.cfg.Files.Put(ctx, list.Reader(), int64(list.TextSize()))
	if err != nil {
		return fmt.Errorf("store the list of a folder: %w", err)
	}
	var files []*command.File
	seen := map[string]bool{"": true} // folders have no hash
	for _, e := range list {
		if !seen[e.SHA256] {
			files, seen[e.SHA256] = append(files, &command.File{Sha256: e.SHA256, Size: e.Size}), true
		}
	}
	if err := s.markStayed(files); err != nil {
		return err
	}
	for part := int32(0); part == 0 || len(files) > 0; part++ {
		n := min(len(files), command.MaxManifestPart)
		_, err := command.Do(ctx, s.cfg.Log, p.Command(&command.HoldFolder{
			Sha256: stored.SHA256, Size: stored.Size, Part: part, Files: files[:n], Last: n == len(files),
		}))
		if err != nil {
			return err
		}
		files = files[n:]
	}
	return nil
}

// collectionInput returns a collection, or a folder in it, as one input. It returns nil for what is just one file.
func (s *Service) collectionInput(
	ctx context.Context, j *Job, declared *definition.Input, out *command.Output, member string, lists folderLists,
) (*command.Input, error) {
	members, err := s.readMembers(ctx, j, out.Id, member, meter.From(ctx).Take)
	if err != nil || len(members) == 0 {
		return nil, err
	}
	entries := make([]filelist.Entry, 0, len(members)+1)
	for _, f := range members {
		entries = append(entries, filelist.Entry{Path: f.Path, SHA256: f.Sha256, Size: f.Size})
	}

	in := resultFile(declared.Name, j.Id, out.Id, out.Id, "", 0, out.ContentType)
	isRoot := func(e filelist.Entry) bool { return e.Path == member+"/" }
	switch hasFolders := slices.ContainsFunc(entries, func(e filelist.Entry) bool { return e.SHA256 == "" }); {
	case member != "":
		in.FromResult += "/" + member
		if !slices.ContainsFunc(entries, isRoot) {
			entries = append(entries, filelist.Entry{Path: member + "/"})
		}
	case !hasFolders && (len(entries) == 1 || declared.Unpack): // each archive is unpacked on its own
		return nil, nil
	}
	list, err := filelist.New(entries)
	if err != nil {
		return nil, invalidInput(declared.Name, "result %s of job %s: %v", out.Id, j.Id, err)
	}
	if root := list.Root(); root == list[0].Path {
		in.FileName = path.Base(root)
	}
	lists.add(in, list)
	return in, nil
}

// FolderMemory returns about how many bytes the open tar file of a folder needs.
func FolderMemory(f *command.Folder) int64 { return filelist.Memory(f.ListSize) }

// openFolder opens an input that is a folder or a collection, as a tar file.
func (s *Service) openFolder(ctx context.Context, j *Job, in *command.Input) (*File, error) {
	list, err := s.FolderOf(ctx, j, in)
	if err != nil {
		return nil, err
	}
	if j.Hidden.Keys {
		for i := range list {
			list[i].Path = study.WithoutKeys(list[i].Path)
		}
	}

	archive, err := filelist.NewTar(list, list.Root(), func(e filelist.Entry) (filelist.File, error) {
		return s.cfg.Files.Open(e.SHA256)
	})
	if err != nil {
		return nil, err
	}
	return &File{
		Reader: content.NewReader(archive, archive.Size()), Name: in.FileName + ".tar", ContentType: filelist.TarType,
		Size: archive.Size(),
	}, nil
}

// FolderOf returns the list of an input that is a folder or a collection. The meter of ctx counts it.
func (s *Service) FolderOf(ctx context.Context, j *Job, in *command.Input) (filelist.List, error) {
	if !j.MayOpen(in) {
		return nil, errInputNotPublic
	}
	f, err := s.openFile(j, in.FileName, in.Sha256, in.Folder.ListSize, "")
	if err != nil {
		return nil, err
	}
	defer f.Close()
	list, err := filelist.Read(ctx, f, in.Folder.ListSize)
	if err != nil {
		return nil, err
	}
	return list, s.cfg.State.View(func(v *state.View) error {
		for i, e := range list {
			if e.SHA256 == "" {
				continue
			}
			stored, err := v.Content(e.SHA256)
			if err != nil {
				return fmt.Errorf("%w: %s of input %s", command.ErrNotFound, e.Path, in.Name)
			}
			list[i].Size = stored.Size
		}
		return nil
	})
}
