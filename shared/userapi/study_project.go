package userapi

import "iter"

// StepProject summarises what the jobs of a Step have used of their project.
type StepProject struct {
	Commits   []Git  `json:"commits,omitempty"`
	Read      string `json:"read,omitempty"`      // the first files that the jobs have read, and the number of the others
	MaybeRead string `json:"maybeRead,omitempty"` // likewise the files that they may have read
}

// RecordProject is what the job of a script has used of its project.
type RecordProject struct {
	Git        *Git         `json:"git,omitempty"`
	Groups     []*FileGroup `json:"groups,omitempty"`     // the files that the job has read, or may have read
	Unobserved string       `json:"unobserved,omitempty"` // why the site could not tell which files these are
	OnlyNode   bool         `json:"onlyNode,omitempty"`   // the other files were not read on the job's node
	Partial    bool         `json:"partial,omitempty"`    // files may be left out, because they are not for the caller
}

// FileGroup has files that jobs have read together. The rows of a sweep share their groups.
type FileGroup struct {
	Number int         `json:"number"`          // counts from 0 in each step
	Files  []GroupFile `json:"files,omitempty"` // only in the first line of the step that has this group
}

// GroupFile is a file of a script's project.
type GroupFile struct {
	Path     string `json:"path"` // as in folder.list
	SHA256   string `json:"sha256"`
	Size     int64  `json:"size"`
	Job      string `json:"job,omitempty"`      // of an earlier step, which has produced the file
	Result   string `json:"result,omitempty"`   // of that job; also with a path
	Untraced bool   `json:"untraced,omitempty"` // the study lacks the job that has produced the file
	Maybe    bool   `json:"maybe,omitempty"`    // the site could not tell whether the file was read
	OfRow    bool   `json:"ofRow,omitempty"`    // the file is in an input of the job
	// Replaced marks the output of an earlier run that the study lacks. The job has written the file again, and may have
	// read it first.
	Replaced bool `json:"replaced,omitempty"`
}

// FileGroups returns the groups of the job's project, if it has one.
func (j *JobRecord) FileGroups() []*FileGroup {
	if j.Project == nil {
		return nil
	}
	return j.Project.Groups
}

// ProjectFiles yields the files of all FileGroups.
func (j *JobRecord) ProjectFiles() iter.Seq[*GroupFile] {
	return func(yield func(*GroupFile) bool) {
		for _, g := range j.FileGroups() {
			for i := range g.Files {
				if !yield(&g.Files[i]) {
					return
				}
			}
		}
	}
}
