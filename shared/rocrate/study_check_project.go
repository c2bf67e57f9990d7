package rocrate

import (
	"errors"
	"fmt"
	"strings"

	"consort/shared/filelist"
	"consort/shared/ids"
	"consort/shared/script"
	"consort/shared/userapi"
)

// folderCheck has the folder of one script, while the jobs of one step are checked.
type folderCheck struct {
	index     script.Index   // with "" for hidden entries
	positions map[string]int // in index
	entries   map[string]filelist.Entry
}

func newFolderCheck(source *Source) *folderCheck {
	f := &folderCheck{source.indexed, map[string]int{}, map[string]filelist.Entry{}}
	for i, path := range f.index {
		if path != "" {
			f.positions[path] = i
		}
	}
	for _, file := range source.Folder {
		f.entries[file.Path] = file.Entry
	}
	return f
}

// checkProject compares the files that a job has read with the results of earlier steps, with the files that the job has
// received, and with the reads that its site has signed.
func (c *checker) checkProject(j JobItems) error {
	for _, g := range j.FileGroups() {
		if err := c.checkGroup(g, j.Step); err != nil {
			return err
		}
	}

	source := c.sources[j.Code]
	switch {
	case source == nil:
		return nil
	case source.Definition.Script == nil && j.Project != nil:
		return errors.New("the job's record lists project files, but the job's code is not a script")
	case source.Definition.Script == nil:
		return nil
	case c.folders[j.Code] == nil:
		c.folders[j.Code] = newFolderCheck(source)
	}

	listed, err := c.folders[j.Code].listed(j.JobRecord)
	if err != nil {
		return err
	}
	return c.checkReads(j.JobRecord, listed)
}

func (c *checker) checkGroup(g *userapi.FileGroup, step int) error {
	if g.Number < c.groups {
		return nil
	}
	c.groups++
	c.items += len(g.Files) + 2
	c.listed += len(g.Files)

	for _, f := range g.Files {
		if !ids.ValidSHA256(f.SHA256) || f.Size < 0 {
			return fmt.Errorf("the record of its input %.200q is malformed", f.Path)
		}
		if f.Job == "" {
			continue
		}
		made, err := c.results.File(f.Job, f.Result)
		if err != nil || made.SHA256 != f.SHA256 || c.stepOf[f.Job] == step {
			return fmt.Errorf("its input %.200q does not match the result of an earlier step", f.Path)
		}
	}
	return nil
}

// listed returns the files of a record in the order of the index, with nil for those that the job has not read.
func (folder *folderCheck) listed(j *userapi.JobRecord) ([]*userapi.GroupFile, error) {
	ofRow, areKnown := filesOfRow(j)
	listed := make([]*userapi.GroupFile, len(folder.index))
	for _, g := range j.FileGroups() {
		for n, f := range g.Files {
			e := filelist.Entry{Path: f.Path, SHA256: f.SHA256, Size: f.Size}
			isReceived := folder.entries[f.Path] == e
			if f.OfRow {
				isReceived = ofRow[e] || !areKnown
			}
			if !isReceived {
				return nil, fmt.Errorf("its record names the file %.200q, which the job did not receive", f.Path)
			}

			if i, isInFolder := folder.positions[f.Path]; isInFolder {
				listed[i] = &g.Files[n]
			}
		}
	}
	return listed, nil
}

// filesOfRow returns the uploaded files of a job with their paths in its project. Their lists may have expired.
func filesOfRow(j *userapi.JobRecord) (files map[filelist.Entry]bool, areKnown bool) {
	files = map[filelist.Entry]bool{}
	for _, in := range j.Inputs {
		if !in.IsList || in.From != nil {
			continue
		}
		if in.Files == nil {
			return nil, false
		}
		for _, f := range in.Files {
			_, path, _ := strings.Cut(f.Path, "/")
			files[filelist.Entry{Path: path, SHA256: f.SHA256, Size: f.Size}] = true
		}
	}
	return files, true
}

func (c *checker) checkReads(j *userapi.JobRecord, listed []*userapi.GroupFile) error {
	folder := c.folders[j.Code]
	p := j.Payload()
	if p.Facts.Files == nil {
		return nil
	}
	signed, isReported := folder.index.Reads(p.Facts.Files.Reads)
	if !isReported && p.Facts.Files.Reads != nil && c.sources[j.Code].HasHidden() {
		return errors.New("the site's signed list of the files that the job read does not match the job's file list")
	}
	if !isReported {
		return nil
	}

	// A later attempt may continue an earlier one, whose signature the record lacks.
	isWhole := p.Epoch == 1 && j.Project != nil && j.Project.Unobserved == ""
	mayOmit := j.Project == nil || j.Project.Partial
	omits := false
	for i, path := range folder.index {
		switch f := listed[i]; {
		case path == "" && signed[i] == script.Read:
			omits = true
		case f == nil && (signed[i] == script.NotRead || folder.entries[path].SHA256 == ""):
		case f == nil && mayOmit:
			omits = true
		case f == nil:
			return fmt.Errorf("the site's signed statement lists the input %.200q, which is missing from the "+
				"job's record", path)
		case isWhole && !f.OfRow && signed[i] != AccessOf(f):
			return fmt.Errorf("the site's signed statement and the job's record disagree on whether %.200q was read", path)
		}
	}
	if omits {
		c.omitting++
	}
	return nil
}

// AccessOf returns what a record states about the use of a file.
func AccessOf(f *userapi.GroupFile) script.Access {
	if f.Maybe {
		return script.MaybeRead
	}
	return script.Read
}
