package study

import (
	"fmt"
	"slices"
	"strings"

	"consort/shared/filelist"
	"consort/shared/userapi"
)

// Results has the manifests of jobs by their ids, each in the order of output and path.
type Results map[string][]userapi.RecordFile

// CompareFiles is the order of a manifest in Results.
func CompareFiles(a, b userapi.RecordFile) int {
	if a.Output != b.Output {
		return strings.Compare(a.Output, b.Output)
	}
	return strings.Compare(a.Path, b.Path)
}

// Manifest returns the files and folders of a job as Results has them.
func Manifest(j *userapi.JobRecord) []userapi.RecordFile {
	all := slices.Concat(j.Results...)
	slices.SortFunc(all, CompareFiles)
	return all
}

// Entry converts a file.
func Entry(f userapi.RecordFile) filelist.Entry {
	return filelist.Entry{Path: f.Path, SHA256: f.SHA256, Size: f.Size}
}

// Input returns the files of an input, or its only file. What comes from jobs of r has their results; the rest is as
// recorded. A table is always as recorded.
func (r Results) Input(in *userapi.RecordInput) (filelist.List, error) {
	if in.Sweep == "" && len(in.From) > 0 {
		if _, isKnown := r[in.From[0].Job]; isKnown {
			return r.find(in.From[0], in.IsList)
		}
	}
	switch {
	case in.SHA256 == "":
		return nil, fmt.Errorf("the content of its input %s is not known", in.Name)
	case !in.IsList:
		return filelist.List{{Path: in.FileName, SHA256: in.SHA256, Size: in.Size}}, nil
	case in.Files == nil:
		return nil, fmt.Errorf("the file list of its input %s had expired, or contained secret keys", in.Name)
	}

	entries, isReplaced := make([]filelist.Entry, 0, len(in.Files)), map[string]bool{}
	for _, from := range in.From {
		if _, isKnown := r[from.Job]; !isKnown {
			continue
		}
		part, err := r.find(from, filelist.IsFolder(from.At))
		if isReplaced[from.At] = true; err != nil {
			return nil, err
		} else if filelist.IsFolder(from.At) {
			part = part.MovedTo(from.At)
		} else {
			part[0].Path = from.At
		}
		if entries = append(entries, part...); len(entries) > 2*filelist.MaxFiles {
			return nil, filelist.ErrTooMany
		}
	}
	replaced := "/" // no path begins so
	for _, f := range in.Files {
		if isReplaced[f.Path] && filelist.IsFolder(f.Path) {
			replaced = f.Path
		} else if !isReplaced[f.Path] && !strings.HasPrefix(f.Path, replaced) {
			entries = append(entries, Entry(f))
		}
	}
	return filelist.New(entries)
}

// File returns one file among the results of a job.
func (r Results) File(job, result string) (filelist.Entry, error) {
	found, err := r.find(userapi.RecordSource{Job: job, Result: result}, false)
	if err != nil {
		return filelist.Entry{}, err
	}
	return found[0], nil
}

// find returns what "consort:JOB/RESULT" names.
func (r Results) find(from userapi.RecordSource, isList bool) (filelist.List, error) {
	output, member, _ := strings.Cut(from.Result, "/")
	if isList && member != "" {
		member += "/"
	}
	all := r[from.Job]
	first, isListed := slices.BinarySearchFunc(all, userapi.RecordFile{Output: output, Path: member}, CompareFiles)
	var found filelist.List
	for _, f := range all[first:] {
		if f.Output != output || !strings.HasPrefix(f.Path, member) || !isList && member != "" && f.Path != member {
			break
		}
		found = append(found, Entry(f))
	}
	switch {
	case found == nil || !isList && (len(found) > 1 || found[0].SHA256 == ""):
		return nil, fmt.Errorf("job %s did not produce %s", from.Job, from.Result)
	case isList && member != "" && !isListed:
		found = slices.Insert(found, 0, filelist.Entry{Path: member})
	}
	return found, nil
}

// Hash returns the SHA-256 of an input that has these files.
func Hash(in *userapi.RecordInput, files filelist.List) string {
	if in.IsList {
		return files.Hash()
	}
	return files[0].SHA256
}
