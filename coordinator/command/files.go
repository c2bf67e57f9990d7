package command

import (
	"cmp"
	"slices"

	"consort/shared/filelist"
	"consort/shared/ids"
)

// StoredFile is a part of a command that names a file of the store.
type StoredFile interface {
	GetSha256() string
	GetSize() int64
}

// StoredFiles returns the files that the state refers to after the command.
func (c *Command) StoredFiles() (files []StoredFile) {
	files = addFiles(files, c.GetPublishDefinition().GetFiles())
	files = addInputs(files, c.GetCreateJob().GetInputs())
	files = addFiles(files, c.GetCreateJob().GetParameters())
	files = addInputs(files, c.GetUpdateJob().GetSetInputs())
	files = addFiles(files, c.GetUpdateJob().GetSetParameters())
	files = addInputs(files, c.GetResolveJob().GetInputs())
	files = addFiles(files, withoutStayed(c.GetStageManifest().GetFiles()))
	files = addFiles(files, []*File{c.GetFinishUpload().GetFile()})
	files = addFiles(files, withoutStayed(c.GetHoldFolder().GetFiles()))
	files = addFiles(files, c.GetHoldPackages().GetFiles())
	files = addFiles(files, c.GetChangeStay().GetFiles())
	files = addFiles(files, c.GetHoldSweepFiles().GetFiles())
	files = addFiles(files, []*File{c.GetSaveSweep().GetPlan()})
	files = addFiles(files, c.GetSaveSweep().GetSecrets())
	files = addFiles(files, []*Parameter{c.GetSaveCredential().GetCredential().GetSecret()})
	for _, job := range slices.Concat(c.GetStartRows().GetJobs(), c.GetStartTests().GetJobs()) {
		files = addFiles(addInputs(files, job.Inputs), job.Parameters)
	}
	files = addFiles(files, c.GetStageImport().GetPart().GetFiles())
	for _, job := range c.GetImportJobs().GetJobs() {
		files = addFiles(addInputs(files, job.GetRequest().GetInputs()), job.Logs)
		files = addFiles(files, job.GetLastPart().GetFiles())
	}
	files = addFiles(files, []*HomeArchive{c.facts().GetFiles().GetHome()})
	return addFiles(files, c.facts().GetLogs())
}

// IsFolder reports whether a line of a manifest is a folder.
func (f *File) IsFolder() bool {
	return filelist.IsFolder(f.GetPath()) && f.GetSha256() == "" && f.GetSize() == 0
}

// StoredSize returns the size of the file with the input's SHA-256. For a folder, that is its list.
func (in *Input) StoredSize() int64 {
	if in.GetFolder() != nil {
		return in.Folder.ListSize
	}
	return in.GetSize()
}

// IsAwaited reports whether a job must wait for the files of the input.
func (in *Input) IsAwaited() bool { return in.GetSource() == Input_AWAITED }

// Awaits returns the id of the job or sweep that an input waits for. It is empty for other inputs, and for a copy of
// the gathered input of an earlier job, which waits only for the leader.
func (in *Input) Awaits() string {
	if !in.IsAwaited() || in.InputOf != "" {
		return ""
	}
	return cmp.Or(in.FromJob, in.Gathering.GetSweep())
}

func addInputs(files []StoredFile, inputs []*Input) []StoredFile {
	for _, in := range inputs {
		if !in.HasStayedFile() {
			files = addFiles(files, []*File{{Sha256: in.GetSha256(), Size: in.StoredSize()}})
		}
	}
	return files
}

func addFiles[F StoredFile](files []StoredFile, parts []F) []StoredFile {
	for _, f := range parts {
		if ids.ValidSHA256(f.GetSha256()) {
			files = append(files, f)
		}
	}
	return files
}

// facts returns what a command reports about an attempt, or nil.
func (c *Command) facts() *Facts {
	return cmp.Or(c.GetReportAttempt().GetFacts(), c.GetCommit().GetFacts(), c.GetFailAttempt().GetFacts(),
		c.GetCloseAttempt().GetFacts())
}
