package cli

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"consort/cmd/consort/cli/ownscript"
	"consort/shared/definition"
	"consort/shared/sweep"
	"consort/shared/userapi"
	"consort/shared/uws"
)

// scriptFiles brings back the files of a script's jobs.
type scriptFiles struct {
	*scriptRun
	origin *ownscript.Origin

	mu           sync.Mutex
	said         map[string][]string // paths by what is said about them
	hasLeftFiles bool
}

// returnedFile is a file of a job. Its Name is in a hidden folder, until it is whole.
type returnedFile struct {
	userapi.Download
	local, before string
	isWanted      bool
}

const notFetched = "Not fetched, because "

func (f *scriptFiles) say(topic, local string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.said[topic] = append(f.said[topic], f.origin.Shown(local))
	f.hasLeftFiles = f.hasLeftFiles || strings.HasPrefix(topic, notFetched)
}

func (f *scriptFiles) report(howToFetch string) {
	for _, topic := range slices.Sorted(maps.Keys(f.said)) {
		slices.SortFunc(f.said[topic], sweep.CompareNames)
		f.notify("%s: %s", topic, ownscript.Some(f.said[topic]))
	}
	if f.hasLeftFiles {
		f.notify("Get such files with: %s", howToFetch)
	}
}

// fetch writes the files of a job into dir. It returns their SHA-256 by their paths there; earlier is such a result.
func (f *scriptFiles) fetch(
	ctx context.Context, job *userapi.Job, dir string, earlier map[string]string,
) (map[string]string, error) {
	if len(job.Results) == 0 || job.Phase == string(uws.Archived) {
		return nil, nil
	}
	part := filepath.Join(dir, definition.ReservedDir+"-"+allowedName(job.ID)+".part")
	if err := os.MkdirAll(part, 0o777); err != nil {
		return nil, err
	}
	root, err := os.OpenRoot(part)
	if err != nil {
		return nil, err
	}
	files, members, err := f.list(ctx, job, dir, root)
	written := map[string]string{}
	for _, file := range files {
		below, _ := filepath.Rel(dir, file.local)
		if file.before = cmp.Or(earlier[below], f.origin.Sent[f.origin.Shown(file.local)]); file.isWanted {
			written[below] = file.SHA256
			file.isWanted = !f.isThere(file)
		}
	}
	if err == nil {
		err = f.download(ctx, job.ID, root, files, members)
	}
	err = errors.Join(err, root.Close())
	for i := 0; i < len(files) && err == nil; i++ {
		if files[i].isWanted {
			err = f.put(job.ID, filepath.Join(part, files[i].Name), files[i])
		}
	}
	if err != nil {
		return nil, err
	}
	return written, os.RemoveAll(part)
}

// list returns the files of a job, first the members of its collection in their order, and makes its folders.
func (f *scriptFiles) list(
	ctx context.Context, job *userapi.Job, dir string, part *os.Root,
) (files []*returnedFile, members int, _ error) {
	names := newLocalNames(part, f.system, func(message string) { f.notify("%s", safeLine(message)) })
	add := func(stored string, d userapi.Download) {
		local, why := f.origin.Target(dir, names.file("", stored))
		if why != "" && f.origin.FateOf(local, d.SHA256, "") != ownscript.IsThere {
			f.say(notFetched+why, local)
		}
		d.Name, d.Replace = strconv.Itoa(len(files)), true
		files = append(files, &returnedFile{Download: d, local: local, isWanted: why == ""})
	}

	if findResult(job, ownscript.FilesResult) != nil {
		for page, err := range f.c.MemberPages(ctx, job.ID, ownscript.FilesResult) {
			if err != nil {
				return nil, 0, err
			}
			for _, stored := range page.Folders {
				local, why := f.origin.Target(dir, names.folder("", stored))
				if why == "" && !strings.HasPrefix(f.origin.Directory+"/", stored) && os.MkdirAll(local, 0o777) != nil {
					f.say("Warning: these folders cannot be made", local)
				}
			}
			for _, m := range page.Members {
				add(m.Path, userapi.Download{URL: m.URL, SHA256: m.SHA256, Size: m.Size})
			}
		}
	}
	members = len(files)
	values := path.Join(f.origin.Directory, ownscript.ValuesFile) // a folder has all its files, so it can be a member
	if r := findResult(job, ownscript.ValuesResult); r != nil && !r.Collection && !names.taken[f.system.normalName(values)] {
		add(values, userapi.Download{URL: r.URL, SHA256: r.SHA256, Size: r.Size})
	}
	return files, members, nil
}

// isThere reports whether a file needs no download. It gets a new time, as if the script had run here.
func (f *scriptFiles) isThere(file *returnedFile) bool {
	info, err := os.Stat(file.local)
	if err != nil || info.Size() != file.Size || f.origin.FateOf(file.local, file.SHA256, "") != ownscript.IsThere {
		return false
	}
	_ = os.Chtimes(file.local, time.Time{}, time.Now()) // it may belong to another user
	f.say("Written with the same content", file.local)
	return true
}

func (f *scriptFiles) download(ctx context.Context, job string, part *os.Root, files []*returnedFile, members int) (err error) {
	shown := &resultDownload{meter: f.newMeter(), replace: true}
	defer shown.meter.clear()
	for _, file := range files {
		if file.isWanted {
			shown.meter.total += file.Size
			file.Download = shown.download(file.Name, file.URL, file.SHA256, file.Size)
		}
	}
	run := userapi.MemberDownloads{Job: job, Result: ownscript.FilesResult, Done: func(int, bool) {}}
	for i := 0; i <= members && err == nil; i++ {
		if i < members && files[i].isWanted {
			run.Files = append(run.Files, files[i].Download)
		} else {
			err = f.c.DownloadMembers(ctx, part, run)
			run.Offset, run.Files = i+1, nil
		}
	}
	if err == nil && members < len(files) && files[members].isWanted {
		_, err = f.c.Download(ctx, part, files[members].Download)
	}
	return err
}

// put gives a downloaded file its name. No file of the user is lost by that.
func (f *scriptFiles) put(job, from string, file *returnedFile) error {
	to, topic := file.local, "Fetched"
	dir, name := filepath.Split(to)
	switch fate := f.origin.FateOf(to, file.SHA256, file.before); fate {
	case ownscript.Edited, ownscript.Protected:
		for suffix := "." + allowedName(job); ; suffix += "_" {
			if to = dir + withSuffix(name, suffix); len(suffix) > maxLocalName/4 || f.origin.FateOf(to, file.SHA256, "") <= ownscript.IsThere {
				break
			}
		}
		if topic = "Warning: files that have changed here meanwhile are kept; those of the job are"; fate == ownscript.Protected {
			topic = "Warning: links and read-only files are kept; the files of the job are"
		}
	case ownscript.Unseen:
		if old, err := os.Stat(to); err == nil {
			_ = os.Chmod(from, old.Mode()) // not all disks have modes
		}
		kept := filepath.Join(dir, definition.ReservedDir+"-replaced", withSuffix(name, "."+allowedName(job)))
		if err := ownscript.Move(to, kept); err != nil {
			return err
		}
		f.say("The script has replaced files that it did not get, or that are behind a link; the old ones are", kept)
	}
	if err := ownscript.Move(from, to); err != nil {
		return err
	}
	f.say(topic, to)
	return nil
}
